"""An alert is acknowledged for longer than twice repeat_interval, and the pods are replaced one by one with empty disks.
Its resolution is still notified."""

import time

from lib import Hook, alert, alone, check, done, silence, stamp, webhook

from cluster import free_addresses, member

alone()
hook = Hook()
CONFIG = webhook(hook).replace("1h", "4s")
addresses = free_addresses(3)


def post(*alerts):
    for each in nodes:
        each.send(*alerts)


nodes = [member(CONFIG, number, addresses) for number in range(3)]
time.sleep(3)
start = stamp(-1)
post(alert("DiskFull", starts=start, ends=600))
check(hook.wait(1), "the alert is notified")
nodes[0].add_silence(
    silence("alertname=DiskFull", ends=900, by="on-call", comment="ACK! disk ordered")
)
time.sleep(20)
for number in (2, 1, 0):
    nodes[number].stop()
    nodes[number] = member(CONFIG, number, addresses)
    post(alert("DiskFull", starts=start, ends=600))
    time.sleep(8)
before = len(hook.requests)
post(alert("DiskFull", starts=start, ends=0))
hook.wait(before + 1, 30)
got = [message["status"] for message in hook.json()]
check(got[-1] == "resolved", f"the incident is closed: {got}")
done()
