"""The machine with Prometheus and the server reboots. The alert burns all the time: no "resolved", and no second page.

Prometheus replays its WAL and waits out `for:` again, so it is silent for some lifetimes of a post (here 8 s stand for
4 minutes, 24 s for 12).
"""

import time

from lib import Hook, Server, alert, check, done, stamp, webhook
from messages import timeline

hook = Hook()
server = Server(webhook(hook))
for _ in range(3):
    server.send(alert("DiskFull", starts=-5, ends=8))
    time.sleep(1)
check(hook.wait(1), "notified before the reboot")
server.stop()
time.sleep(3)
server.start()
begin = time.time()
time.sleep(24)
again = stamp(0)
for _ in range(4):
    server.send(alert("DiskFull", starts=again, ends=8))
    time.sleep(1)
after = timeline(hook, begin)
check(after == [], f"messages after the start (s, status): {after}")
done()
