"""An incoming webhook has a channel of its own. If the template of `channel` fails, Alertmanager 0.33 delivers there."""

from lib import Hook, Server, alert, check, done

hook = Hook(lambda _: (200, {"ok": True}))
server = Server("""
route: {receiver: chat, group_wait: 1s, group_interval: 5s}
receivers:
- name: chat
  slack_configs:
  - api_url: URL
    channel: '{{ .CommonLabels.channel | orElse "#alerts" }}'
    text: '{{ .CommonAnnotations.summary }}'
""".replace("URL", hook.url))
server.send(alert("Down", {"summary": "No answer"}, channel="#db"))
if check(hook.wait(1, 25), "a message arrives"):
    check("No answer" in hook.requests[0]["body"], "it has the text")
done()
