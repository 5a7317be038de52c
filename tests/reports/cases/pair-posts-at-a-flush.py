"""A Prometheus pair restarts, and its alerts expire. One server posts each again at its group's flush, the other later.

Three nodes read that post a moment apart, before or after their flush. A second page comes only after a "resolved".
"""

import collections
import json
import random
import time

from lib import Hook, alert, check, done

from cluster import joined

GROUPS, WAIT, INTERVAL = 100, 1, 8

hook, chance = Hook(), random.Random(1)
route = {"receiver": "hook", "group_by": ["alertname"], "group_wait": f"{WAIT}s", "group_interval": f"{INTERVAL}s"}
nodes = joined([json.dumps({"route": route, "receivers": [{"name": "hook", "webhook_configs": [{"url": hook.url}]}]})] * 3)
began, posts = time.time() + 1, []
for group in range(GROUPS):
    start = began + group * 0.07
    flush = start + WAIT + INTERVAL
    posts += [(start, group, 4), (flush + chance.uniform(-0.002, 0.004), group, 100), (flush + 3, group, 100)]
for at, group, life in sorted(posts):
    time.sleep(max(0, at - time.time()))
    posted = alert(f"Down{group}", starts=-0.01, ends=life, url="http://prometheus/graph")
    for node in chance.sample(nodes, len(nodes)):
        node.send(posted)
time.sleep(INTERVAL + 3)

heard = collections.defaultdict(tuple)
for message in hook.json():
    heard[message["groupKey"]] += (message["status"],)
counts = collections.Counter(heard.values())
check(counts[("firing",)] + counts[("firing", "resolved", "firing")] == GROUPS, f"groups by their messages: {dict(counts)}")
done()
