"""A script posts to one node without endsAt (resolve_timeout is an hour), and resolves with its own "now", which is 2 s ahead."""

import time

from lib import Hook, alert, check, done, stamp, wait_for, webhook
from messages import statuses, told

from cluster import joined

hook = Hook()
nodes = joined(["global: {resolve_timeout: 1h}\n" + webhook(hook)] * 3)
start = stamp(0)
nodes[0].send(alert("JobFailed", starts=start))
check(hook.wait(1), "notified")
time.sleep(3)
nodes[0].send(alert("JobFailed", starts=start, ends=2))
wait_for(lambda: len(told(hook)) > 1, 30)
seen, ends = statuses(hook), [found["endsAt"] for found in nodes[0].alerts()]
check(
    seen == ["firing", "resolved"],
    f"messages within 30 s: {seen}; ends in the API: {ends}, now {stamp(0)}",
)
done()
