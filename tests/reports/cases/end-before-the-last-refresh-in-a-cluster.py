"""A sender that puts the time of each post into startsAt (solvelab/service-checker #67) resolves with the true times, through a load balancer.

The resolution must be notified, and "firing" not again."""

import time

from lib import Hook, alert, check, done, stamp, webhook
from messages import statuses

from cluster import joined

hook = Hook()
nodes = joined([webhook(hook, "  group_by: [alertname]")] * 3)
since = stamp(0)
nodes[0].send(alert("QueueStuck", starts=since, ends=600))
hook.wait(1)
time.sleep(2)
recovered = stamp(0)
time.sleep(1)
nodes[1].send(alert("QueueStuck", starts=0, ends=600))
time.sleep(2)
nodes[2].send(alert("QueueStuck", starts=since, ends=recovered))
time.sleep(25)
check(
    statuses(hook, "QueueStuck") == ["firing", "resolved"],
    f"notified: {statuses(hook, 'QueueStuck')}",
)
done()
