"""A text that is too long for the service must still state the true number of firing alerts."""

import re

from lib import Hook, Server, alert, check, done

hook = Hook(lambda _: (200, ""))
server = Server("""
route: {receiver: chat, group_by: [alertname], group_wait: 5s}
receivers:
- name: chat
  discord_configs:
  - webhook_url: URL
    message: |-
      {{ .Alerts.Firing | len }} hosts are down
      {{ range .Alerts }}{{ .Labels.instance }}: {{ .Annotations.description }}
      {{ end }}
""".replace("URL", hook.url))
server.send(*[alert("Down", {"description": "The host does not answer. " * 10}, instance=f"db-{n:02}") for n in range(60)])
if check(hook.wait(1, 40), "a message arrives"):
    text = hook.json()[0]["embeds"][0]["description"]
    check(len(text) <= 4096, "it fits")
    check(re.findall(r"(\d+) hosts are down", text) == ["60"], f"60 fire, and it says: {text.splitlines()[0]}")
done()
