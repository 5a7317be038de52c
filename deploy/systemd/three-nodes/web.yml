# /etc/alertmanager/web.yml, the same on all three machines. The server does not start until the guide has added the logins.
tls_server_config:
  cert_file: web.crt
  key_file: web.key

send_only_users: [prometheus]

# Keep this key last, because logins are appended to the file.
basic_auth_users:
