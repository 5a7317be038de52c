"""Prometheus posts to one node (a Service). One rule has 10,000 alerts with the same end; 20 of them inhibit a warning each.

All are posted again in time. No node may notify the warnings.
"""

import json
import time

from lib import Hook, alert, check, done, stamp, webhook
from messages import firing_times

from cluster import joined

ROUTE = """  group_by: [alertname, host]
  routes: [{matchers: [alertname=HostDown], receiver: nobody, group_by: [alertname]}]"""
MORE = """- name: nobody
inhibit_rules: [{source_matchers: [alertname=HostDown], target_matchers: [alertname=HostSlow], equal: [host]}]"""

hook = Hook()
first, _ = joined([webhook(hook, ROUTE, MORE)] * 2, "--cluster.peer-timeout=300ms")
start = stamp(0)
body = json.dumps(
    [alert("HostDown", starts=start, ends="END", host=f"h{i}") for i in range(10000)]
)
begin = time.time()
for turn in range(15):
    first.post("/api/v2/alerts", body.replace("END", stamp(24)))
    if turn == 1:
        first.send(
            *[
                alert("HostSlow", starts=start, ends=600, host=f"h{i}")
                for i in range(20)
            ]
        )
    time.sleep(max(0, begin + 6 * (turn + 1) - time.time()))
    if hook.requests:
        break
paged = [round(at - begin) for at in firing_times(hook, "HostSlow")]
check(
    paged == [],
    f"{len(paged)} inhibited warnings notified, after (s): {sorted(set(paged))}; posts are valid for 24 s, and come each 6 s",
)
done()
