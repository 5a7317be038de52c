# /etc/alertmanager/web.yml, the same on all three machines. The server does not start until the guide has added the logins.

# For TLS, uncomment this line, and install both files as the guide installs this one, so that the service can read them.
# The certificate must name the three addresses, and the host of --web.external-url.
# Write https in carillon.env and amtool.yml, and `scheme: https` beside both logins in prometheus.yml.
# A private CA also needs `tls_config: {ca_file: FILE}` there, and in carillonctl-login.yml.
#tls_server_config: {cert_file: web.crt, key_file: web.key}

send_only_users: [prometheus]

# Keep this key last, because logins are appended to the file.
basic_auth_users:
