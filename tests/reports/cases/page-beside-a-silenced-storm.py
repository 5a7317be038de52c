"""A group has 300 silenced alerts, and one more pages. The report counts that page."""
import time

from lib import Hook, Server, alert, check, done, stamp, webhook

hook = Hook()
server = Server(webhook(hook, route="  group_by: [namespace]"))
status, made = server.call("POST", "/api/v2/silences", {
    "matchers": [{"name": "alertname", "value": "PodNotReady", "isRegex": False}],
    "startsAt": stamp(0), "endsAt": stamp(900), "createdBy": "on-call", "comment": "known"})
assert status == 200, made
server.send(*[alert("PodNotReady", namespace="shop", pod=f"app-{number}") for number in range(300)])
time.sleep(3)
before = len(hook.requests)
server.send(alert("VolumeLost", namespace="shop", severity="critical"))
assert hook.wait(before + 1)
time.sleep(3)
report = server.call("GET", "/api/v2/carillon/report")[1]
check(report["total"]["firing"] == len(hook.requests), f"the receiver got {len(hook.requests)}; the report says {report['total']['firing']}")
check(any(row["value"] == "VolumeLost" for row in report["subjects"]), "the report names the alert that paged")
done()
