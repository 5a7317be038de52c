"""A pod comes back at a new address while DNS is down. It finds its peer, and repeats nothing."""

import time

from lib import Hook, alert, check, done, wait_for, webhook
from pods import own_names, pod, set_names

from cluster import wait_joined

own_names({"am-0": "127.0.0.10", "am-1": "127.0.0.11"})
hook = Hook()
nodes = [pod(webhook(hook), address, ["am-0", "am-1"]) for address in ("127.0.0.10", "127.0.0.11")]
wait_joined(nodes)
time.sleep(2)
set_names({})
nodes[1].stop()
nodes[1] = pod(webhook(hook), "127.0.0.12", ["am-0", "am-1"], storage=nodes[1].storage)
check(wait_for(lambda: all(len(node.peers()) == 2 for node in nodes), 5), "both see both")
for node in nodes:
    node.send(alert("DiskFull", starts=0, ends=600))
time.sleep(8)
check(len(hook.requests) == 1, f"an alert is notified once ({len(hook.requests)})")
done()
