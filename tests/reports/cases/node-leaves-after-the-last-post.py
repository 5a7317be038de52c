"""A sender posts to one node (a Service, a sticky load balancer), and that node is stopped cleanly.

Its last post is valid for an hour. The other nodes must not notify "resolved" at the end of an older post.
"""

import time

from lib import Hook, alert, check, done, stamp, webhook
from messages import statuses, timeline

from cluster import joined

hook = Hook()
nodes = joined([webhook(hook)] * 3)
begin, start = time.time(), stamp(0)
nodes[0].send(alert("RaidDegraded", starts=start, ends=25))
check(hook.wait(1), "notified")
nodes[0].send(alert("RaidDegraded", starts=start, ends=3600))
time.sleep(8)
nodes[0].stop()
time.sleep(max(0, begin + 33 - time.time()))
check(
    statuses(hook) == ["firing"],
    f"valid for an hour; messages (s, status): {timeline(hook, begin)}",
)
done()
