# /root/.config/prometheus/carillonctl-login.yml, which amtool.yml names.
basic_auth:
  username: carillonctl
  password_file: /root/.config/prometheus/carillonctl-password
tls_config:
  ca_file: /root/.config/prometheus/carillon-ca.crt
