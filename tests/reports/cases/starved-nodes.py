"""Three nodes on an overloaded machine: each runs for 0.2 s, then stands for 1.5 s, again and again.

Notifications may be late, but come.
"""

import signal
import threading
import time

from lib import Hook, alert, check, done, webhook

from cluster import members

hook, over = Hook(), threading.Event()
config = webhook(hook, "  group_by: [alertname]").replace(
    "group_interval: 1s", "group_interval: 30s"
)
nodes = members([config] * 3)
time.sleep(12)


def starve(node):
    while not over.is_set():
        node.send_signal(signal.SIGSTOP)
        time.sleep(1.5)
        node.send_signal(signal.SIGCONT)
        time.sleep(0.2)


threads = [threading.Thread(target=starve, args=(node,)) for node in nodes]
for thread in threads:
    thread.start()
try:
    time.sleep(4)
    for node in nodes:
        node.send(alert("DatabaseDown", ends=600))
    check(hook.wait(1, 45), "notified within 45 s")
finally:
    over.set()
    for thread in threads:
        thread.join()
done()
