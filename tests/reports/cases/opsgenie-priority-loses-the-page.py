"""A priority from a range is P1P1 for two alerts, which Opsgenie refuses. Alertmanager loses this page too (#2234)."""

import json

from lib import Hook, Server, alert, check, done, wait_for

taken = []


def opsgenie(request):
    if json.loads(request["body"]).get("priority", "P3") not in ("P1", "P2", "P3", "P4", "P5"):
        return 422, {"errors": {"priority": "invalid"}}
    taken.append(request)
    return 202, {}


hook = Hook(opsgenie)
server = Server("""
route: {receiver: pager, group_by: [alertname], group_wait: 3s, group_interval: 5s}
receivers:
- name: pager
  opsgenie_configs:
  - {api_url: "URL/", api_key: k, priority: '{{ range .Alerts }}{{ .Labels.priority }}{{ end }}'}
""".replace("URL", hook.url))
server.send(alert("Alone", priority="P1"), *[alert("Pair", priority="P1", instance=name) for name in "ab"])
wait_for(lambda: len(taken) >= 2, 20)
for name in "Alone", "Pair":
    sent = sum(name in request["body"] for request in hook.requests)
    check(any(name in request["body"] for request in taken), f"{name} pages ({sent} requests)")
check([json.loads(request["body"]).get("priority") for request in taken] == ["P1", "P1"], "both have their priority")
counted = wait_for(lambda: server.metric("alertmanager_notifications_degraded_total", reason="template") == 1, 10)
check(counted, "one delivery counts as degraded")
done()
