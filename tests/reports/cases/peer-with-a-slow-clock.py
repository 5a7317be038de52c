"""Of two nodes, the second boots with its clock 6 hours behind (a VM snapshot, an RTC in local time). The first one's is right.

A route is active in these hours only, so the first node must notify, as it does without the peer.
"""

import time

from harness import clock_ahead
from lib import Hook, alert, check, done, webhook

from cluster import joined

hook, hour = Hook(), time.gmtime().tm_hour
times = ", ".join(
    f"{{start_time: '{h % 24:02d}:00', end_time: '{h % 24 + 1:02d}:00'}}"
    for h in (hour, hour + 1)
)
config = webhook(
    hook,
    "  routes: [{matchers: [alertname=~.+], active_time_intervals: [shift]}]",
    f"time_intervals: [{{name: shift, time_intervals: [{{times: [{times}]}}]}}]",
)
nodes = joined([config] * 2, wraps={1: clock_ahead(-6 * 3600)})
time.sleep(6)
for node in nodes:
    node.send(alert("DatabaseDown", starts=0, ends=600))
check(hook.wait(1, 20), f"messages within 20 s: {len(hook.requests)}")
nodes[1].kill()
done()
