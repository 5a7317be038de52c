"""A script resolves its alert with a fixed date in the past, and posts to a cluster. The resolution is notified.

prometheus/alertmanager #2366: "to resolve an alert, give it an end in the past".
"""

import time

from lib import Hook, alert, check, done, wait_for, webhook
from messages import statuses

from cluster import joined

hook = Hook()
nodes = joined(
    [webhook(hook, "  group_by: [alertname]")] * 3, "--cluster.peer-timeout=2s"
)
for node in nodes:
    node.send(alert("JobFailed", starts=0, ends=600))
hook.wait(1)
time.sleep(3)
for node in nodes:
    node.send(alert("JobFailed", ends="2020-01-01T00:00:00Z"))
resolved = wait_for(lambda: "resolved" in statuses(hook), 30)
left = [len(node.alerts()) for node in nodes]
check(resolved, f"the resolution is notified: {statuses(hook)}; alerts left: {left}")
done()
