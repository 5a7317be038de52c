# /root/.config/prometheus/amtool.yml: the settings of carillonctl.
alertmanager.urls: https://192.168.10.11:9093 https://192.168.10.12:9093 https://192.168.10.13:9093
http.config.file: /root/.config/prometheus/carillonctl-login.yml
