"""A Teams workflow reads `text` as a JSON card (a recipe in Alertmanager's #3920). A request of 22 kB is within Teams' limit."""

import json

from lib import Hook, Server, alert, check, done

hook = Hook(lambda _: (202, ""))
server = Server("""
route: {receiver: chat, group_by: [alertname], group_wait: 5s}
receivers:
- name: chat
  msteams_configs:
  - webhook_url: URL
    text: '{"body": [{{ range $n, $a := .Alerts }}{{ if $n }},{{ end }}{"text": {{ toJson .Annotations.summary }}}{{ end }}]}'
""".replace("URL", hook.url))
server.send(*[alert("Down", {"summary": "The host does not answer. " * 16}, instance=f"db-{n:02}") for n in range(50)])
if check(hook.wait(1, 40), "a message arrives"):
    text = hook.json()[0]["text"]
    try:
        check(json.loads(text)["body"], f"the card lists alerts, in a request of {len(hook.requests[0]['body'])} bytes")
    except ValueError:
        check(False, f"the card is no JSON; it ends with {text[-90:]!r}")
done()
