"""Three replicas with claims, then one, then three. With one replica the Prometheus operator turns clustering off.
An inhibiting alert with a late end is resolved meanwhile."""

import tempfile
import time

from lib import ROOT, Hook, Server, alert, alone, check, done, stamp, webhook
from messages import statuses

from cluster import free_addresses

alone()
hook = Hook()
rules = """
inhibit_rules:
- source_matchers: [alertname="Maintenance"]
  target_matchers: [alertname="DiskFull"]
"""
config = webhook(hook, route="  group_by: [alertname]", more=rules)
claims = [tempfile.mkdtemp(dir=ROOT) for _ in range(3)]
addresses = free_addresses(3)


def pod(number: int, replicas: int) -> Server:
    return Server(
        config,
        f"--cluster.listen-address={addresses[number] if replicas > 1 else ''}",
        f"--cluster.peer-name=main-{number}",
        *(f"--cluster.peer={address}" for address in addresses[:replicas]),
        "--cluster.reconnect-timeout=5m",
        # This stands for the default of 30 minutes.
        "--alerts.gc-interval=3s",
        storage=claims[number],
    )


began = stamp(0)
pods = [pod(n, 3) for n in range(3)]
for each in pods:
    each.send(alert("Maintenance", starts=began, ends=86400))
hook.wait(1, 40)
time.sleep(3)
for each in reversed(pods):
    each.stop()
pods = [pod(0, 1)]
pods[0].send(alert("Maintenance", starts=began, ends=0))
hook.wait(2)
check(
    statuses(hook, "Maintenance") == ["firing", "resolved"],
    f"the alert and its end are notified: {statuses(hook, 'Maintenance')}",
)
time.sleep(15)
pods += [pod(1, 3), pod(2, 3)]
time.sleep(3)
pods[0].stop()
pods[0] = pod(0, 3)
time.sleep(15)
began = stamp(0)
for _ in range(5):
    for each in pods:
        each.send(
            alert("DiskFull", starts=began, ends=240, url="http://prometheus.test/")
        )
    time.sleep(5)
listed = [
    sorted((a["labels"]["alertname"], a["status"]["state"]) for a in each.alerts())
    for each in pods
]
check(
    all(each == [("DiskFull", "active")] for each in listed),
    f"the ended alert stays ended: {listed}",
)
check(
    statuses(hook, "DiskFull") == ["firing"],
    f"a new alert is notified: {statuses(hook, 'DiskFull')}",
)
check(
    statuses(hook, "Maintenance") == ["firing", "resolved"],
    f"the ended alert is not notified again: {statuses(hook, 'Maintenance')}",
)
done()
