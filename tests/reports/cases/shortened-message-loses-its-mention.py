"""The template calls the person on duty if any alert is critical. A long list must not take that line away."""

from lib import Hook, Server, alert, check, done

hook = Hook(lambda _: (200, {"ok": True, "result": {"message_id": 1, "chat": {"id": 1}}}))
server = Server("""
route: {receiver: chat, group_by: [alertname], group_wait: 5s}
receivers:
- name: chat
  telegram_configs:
  - api_url: URL
    bot_token: "1:k"
    chat_id: 1
    parse_mode: ""
    message: |-
      {{ $bad := false }}{{ range .Alerts.Firing }}{{ if eq .Labels.severity "critical" }}{{ $bad = true }}{{ end }}{{ end -}}
      {{ if $bad }}CRITICAL @oncall{{ else }}Only warnings{{ end }}
      {{ range .Alerts }}{{ .Labels.instance }}: {{ .Annotations.description }}
      {{ end }}
""".replace("URL", hook.url))
text = {"description": "The disk is nearly full. " * 10}
server.send(*[alert("Disk", text, instance=f"db-{n:02}", severity="critical" if n == 19 else "warning") for n in range(20)])
if check(hook.wait(1, 40), "a message arrives"):
    text = hook.json()[0]["text"]
    check(len(text) <= 4096, "it fits")
    check("CRITICAL @oncall" in text, f"one alert is critical, and it says: {text.splitlines()[0]}")
done()
