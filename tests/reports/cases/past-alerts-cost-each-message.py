"""A group has had 20,000 alerts, all resolved and notified.

One more alert must not cost megabytes of writes (and, in a cluster, of traffic).
"""

import time
from pathlib import Path

from lib import Hook, Server, alert, check, done, stamp, webhook

hook = Hook()
server = Server(webhook(hook, receiver="    max_alerts: 1"), "--alerts.gc-interval=1s")


def written():
    lines = Path(f"/proc/{server.proc.pid}/io").read_text().splitlines()
    return int(dict(line.split(": ") for line in lines)["wchar"])


def notify(*alerts):
    count = len(hook.requests)
    server.send(*alerts)
    if not hook.wait(count + 1):
        raise SystemExit("no notification")


def cost(name):
    time.sleep(4)
    before = written()
    for i in range(5):
        notify(alert("KubeJobFailed", starts=0, ends=3600, job=f"{name}-{i}"))
    time.sleep(2)
    return (written() - before) // 5000


fresh = cost("first")
for wave in range(4):
    alerts = [alert("KubeJobFailed", starts=0, job=f"{wave}-{i}") for i in range(5000)]
    for ends in (3600, 0):
        end = stamp(ends)
        notify(*[{**one, "endsAt": end} for one in alerts])
        time.sleep(1.5)
later = cost("later")
check(
    later < 10 * max(fresh, 50),
    f"kB written for each notification: {fresh} at first, {later} after 20,000 past alerts",
)
done()
