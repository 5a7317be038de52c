"""The former default of `details.firing` repeats its keys when it is read as YAML. Alertmanager 0.33 keeps the last alert."""

import json

from lib import Hook, Server, alert, check, done

hook = Hook(lambda _: (202, {}))
server = Server("""
route: {receiver: pager, group_by: [alertname], group_wait: 4s}
receivers:
- name: pager
  pagerduty_configs:
  - url: URL
    routing_key: k
    details: {firing: '{{ template "pagerduty.default.instances" .Alerts.Firing }}'}
""".replace("URL", hook.url))
hosts = ["db-1", "db-2", "db-3"]
server.send(*[alert("Down", {"summary": "No answer"}, url="http://127.0.0.1/graph", instance=host) for host in hosts])
if check(hook.wait(1, 40), "an event arrives"):
    details = json.dumps(hook.json()[0]["payload"]["custom_details"]["firing"])
    listed = [host for host in hosts if host in details]
    check(listed == hosts, f"of three hosts, the details name {listed}")
done()
