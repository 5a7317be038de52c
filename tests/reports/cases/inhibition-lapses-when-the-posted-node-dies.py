"""A load balancer keeps Prometheus on one node, which is killed. No post is lost or late, so the inhibition has to hold.

Times are a quarter of the usual ones."""

import time

from lib import Hook, alert, check, done, stamp, webhook

from cluster import members

hook = Hook()
rule = "inhibit_rules:\n- source_matchers: [alertname=SiteDown]\n  target_matchers: [alertname=HostDown]"
config = webhook(hook, route="  group_by: [alertname]", more=rule)
nodes = members([config] * 3)
time.sleep(12)
zero, starts = time.time(), {}
posts = [(17.5 * n, "SiteDown") for n in range(5)] + [
    (12 + 17.5 * n, "HostDown") for n in range(4)
]
for second, name in sorted(posts + [(53.5, None)]):
    time.sleep(max(0, zero + second - time.time()))
    if name:
        start = starts.setdefault(name, stamp(0))
        nodes[-1].send(
            alert(name, starts=start, ends=60, url="http://prometheus/graph")
        )
    else:
        nodes.pop().kill()
time.sleep(8)
got = [
    (round(r["at"] - zero), m["groupLabels"]["alertname"], m["status"])
    for r, m in zip(hook.requests, hook.json())
]
check([one[1:] for one in got] == [("SiteDown", "firing")], f"the receiver got {got}")
done()
