"""A receiver has answered five notifications at once. Then the first node's way to it hangs; the second node's works.

With default flags Alertmanager's second node notifies after 15 s.
"""

import threading
import time

from lib import Hook, alert, check, done, webhook

from cluster import joined

hanging, over = threading.Event(), threading.Event()


def answer(_):
    if not hanging.is_set():
        return 200, ""
    over.wait(200)
    return 502, ""


stuck, good = Hook(answer), Hook()
configs = [
    webhook(hook, "  group_by: [alertname]").replace(
        "group_interval: 1s", "group_interval: 5m"
    )
    for hook in (stuck, good)
]
nodes = joined(configs)
for node in nodes:
    node.send(*[alert(f"Earlier{i}", ends=3600) for i in range(5)])
check(stuck.wait(5), "the first node delivers while its way works")
time.sleep(1)
hanging.set()
begin = time.time()
for node in nodes:
    node.send(alert("DatabaseDown", ends=3600))
took = good.requests[0]["at"] - begin if good.wait(1, 80) else float("inf")
check(0 < took < 25, f"notified after {took:.1f} s")
over.set()
done()
