"""A cluster of two is stopped, and one node starts again without --cluster.peer. Its expiring alerts wait for nobody."""

import time

from lib import Hook, Server, alert, check, done, webhook
from messages import statuses

from cluster import joined, wait_joined

hook = Hook()
config = "global: {resolve_timeout: 4s}\n" + webhook(hook)
nodes = joined([config] * 2)
time.sleep(2)
for node in nodes:
    node.stop()
one = Server(config, *nodes[0].args[:2], storage=nodes[0].storage)
wait_joined([one])
one.send(alert("JobFailed"))
time.sleep(10)
one.send(alert("JobFailed"))
time.sleep(3)
check(statuses(hook) == ["firing", "resolved", "firing"], f"messages: {statuses(hook)}")
done()
