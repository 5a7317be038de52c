"""A node is down for a week, longer than --data.retention. An alert that fired when it stopped was resolved and notified long ago. Its return
must cause no message about that alert."""

import time

from harness import clock_ahead
from lib import Hook, alert, check, done, stamp, webhook
from messages import statuses

from cluster import joined, wait_joined

WEEK = 7 * 86400
hook = Hook()
flags = (
    "--data.maintenance-interval=1s",
    "--alerts.gc-interval=1s",
    "--cluster.peer-timeout=2s",
)
a, b = nodes = joined([webhook(hook)] * 2, *flags)
start = stamp(0)
for node in nodes:
    node.send(alert("Old", starts=start, ends=30))
hook.wait(1)
time.sleep(2)
a.stop()
b.send(alert("Old", starts=start, ends=0))
check(hook.wait(2), "fired and resolved")
time.sleep(3)
b.stop()
begin = time.time()
a.wrap = b.wrap = clock_ahead(WEEK)
b.start()
time.sleep(3)
a.start()
wait_joined(nodes)
for node in nodes:
    node.send(alert("New", starts=WEEK, ends=WEEK + 600))
time.sleep(22)
seen = statuses(hook, "Old", begin)
check(seen == [], f"messages about the alert of last week: {seen}")
a.stop()
b.stop()
done()
