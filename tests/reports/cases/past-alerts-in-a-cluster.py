"""140,000 alerts have come and gone in one group of two nodes.

The nodes must still understand each other: three new alerts are one message each.
"""

import time

from lib import Hook, alert, check, done

from cluster import joined
from history import come_and_go, one_group

hook = Hook()
nodes = joined([one_group(hook)] * 2, "--cluster.peer-timeout=2s")
come_and_go(nodes[0], hook, waves=14, size=10_000)
time.sleep(8)
counts = []
for number in range(3):
    before = len(hook.requests)
    new = alert("KubePodNotReady", starts=0, ends=3600, pod=f"new-{number}")
    for node in nodes:
        node.send(new)
    hook.wait(before + 1)
    time.sleep(6)
    counts.append(len(hook.requests) - before)
check(counts == [1, 1, 1], f"messages for each of three new alerts: {counts}")
malformed = [node.log().count("malformed message") for node in nodes]
check(malformed == [0, 0], f'"malformed message" in the logs: {malformed}')
done()
