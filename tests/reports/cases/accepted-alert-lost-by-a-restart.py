"""An alert is posted once to an open group, and the only node is down for 6 s around its flush. It is back 25 s before the alert ends.

Alertmanager keeps no alerts, so it passes only without the restart."""

import time

from lib import Hook, Server, alert, check, done, stamp, webhook
from story import Story

hook = Hook()
server = Server(
    webhook(hook, receiver="    send_resolved: false").replace(
        "group_interval: 1s", "group_interval: 40s"
    )
)
a = alert("Job", starts=0, ends=240, url="http://prometheus/graph", instance="a")
server.send(a)
assert hook.wait(1)
story = Story(hook, server)
story.at(27)
server.send(alert("Job", starts=0, ends=40, instance="b"))
story.at(36)
server.stop()
story.at(42)
server.start()
while len(hook.requests) < 2 and time.time() < story.began + 88:
    server.send({**a, "endsAt": stamp(240)})
    time.sleep(4)
counted = [
    line
    for line in server.call("GET", "/metrics")[1].split("\n")
    if line.startswith("alertmanager_alerts_undelivered")
]
check(
    any('"instance":"b"' in r["body"] for r in hook.requests), f"b is paged; {counted}"
)
done()
