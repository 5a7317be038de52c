"""A script posts a Maintenance alert with a far end, which inhibits pages, and resolves it while one node is down.

That node returns an hour later; the other was restarted in that time. The alert is over: it must not fire again, or inhibit.
"""

import time

from harness import clock_ahead
from lib import Hook, alert, check, done, stamp, wait_for, webhook
from messages import told

from cluster import joined, wait_joined

ROUTE = """  group_by: [alertname]
  routes: [{matchers: [alertname=Maintenance], receiver: nobody}]"""
MORE = """- name: nobody
inhibit_rules: [{source_matchers: [alertname=Maintenance], target_matchers: [severity=critical]}]"""

hook = Hook()
a, b = nodes = joined(
    [webhook(hook, ROUTE, MORE)] * 2,
    "--alerts.gc-interval=1s",
    "--cluster.peer-timeout=2s",
)
start = stamp(0)
for node in nodes:
    node.send(alert("Maintenance", starts=start, ends=7 * 86400))
time.sleep(2)
b.stop()
a.send(alert("Maintenance", starts=start, ends=0))
time.sleep(5)
a.stop()
for node in nodes:
    node.wrap = clock_ahead(3600)
    node.start()
wait_joined(nodes)
time.sleep(6)
firing = [node.alert_names() for node in nodes]
check(firing == [[], []], f"alerts on the two nodes: {firing}")
for node in nodes:
    node.send(alert("DatabaseDown", starts=3600, ends=3840, severity="critical"))
paged = wait_for(lambda: told(hook, "DatabaseDown"), 20)
check(
    paged,
    f"pages for a new critical alert within 20 s: {len(told(hook, 'DatabaseDown'))}",
)
for node in nodes:
    node.stop()
done()
