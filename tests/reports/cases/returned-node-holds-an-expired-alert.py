"""An alert expires while the first node is away. It returns, and the group has news at every flush."""

import time

from lib import Hook, alert, alone, check, done, stamp, webhook

from cluster import members

alone()
hook = Hook()
config = webhook(hook).replace("group_interval: 1s", "group_interval: 5s")
nodes = members([config] * 3, "--cluster.settle-timeout=2s")
time.sleep(3)
nodes[0].kill()
began = stamp(0)
for _ in range(5):
    alerts = [
        alert("Gone", starts=began, ends=8),
        alert("Steady", starts=began, ends=600),
    ]
    for node in nodes[1:]:
        node.send(*alerts)
    time.sleep(2)
check(hook.wait(1), "the alerts are notified")
time.sleep(9)
nodes[0].start()
back = time.time()
for number in range(16):
    alerts = [
        alert(f"New{number}", starts=0, ends=600),
        alert("Steady", starts=began, ends=600),
    ]
    for node in nodes:
        node.send(*alerts)
    time.sleep(2)
told = [
    (round(request["at"] - back), a["status"])
    for request, message in zip(hook.requests, hook.json())
    for a in message["alerts"]
    if a["labels"]["alertname"] == "Gone"
]
check(
    not [at for at, status in told if at > 18 and status == "firing"],
    f"it is not listed as firing once all nodes are together (seconds after the return): {told}",
)
done()
