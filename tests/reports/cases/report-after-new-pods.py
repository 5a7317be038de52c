"""All pods are replaced one by one with empty disks. The report equals what the receiver got in the period that the report
names. It may keep the older history, or say that it begins later."""
import time
from datetime import datetime

from lib import Hook, Server, alert, check, done, free_port, webhook

hook = Hook()
CONFIG = webhook(hook, route="  group_by: [alertname]")
PORTS = [free_port() for _ in range(3)]


def node(number):
    """Starts with an empty data directory."""
    return Server(CONFIG, f"--cluster.listen-address=127.0.0.1:{PORTS[number]}", f"--cluster.peer-name=pod-{number}",
                  *[f"--cluster.peer=127.0.0.1:{each}" for each in PORTS])


def post(*alerts):
    for each in nodes:
        each.send(*alerts)


nodes = [node(number) for number in range(3)]
time.sleep(3)
alerts = [alert(f"Alert{number}", starts=-1, ends=600) for number in range(5)]
post(*alerts)
assert hook.wait(5)
time.sleep(12)
for number in (2, 1, 0):
    nodes[number].stop()
    nodes[number] = node(number)
    post(*alerts)
    time.sleep(6)
post(alert("Later", starts=-1, ends=600))
assert hook.wait(6)
time.sleep(3)
for number, each in enumerate(nodes):
    report = each.call("GET", "/api/v2/carillon/report")[1]
    since = datetime.fromisoformat(report["from"]).timestamp()
    got, said = sum(request["at"] >= since - 4 for request in hook.requests), report["total"]["firing"]
    check(said == got > 0, f"from {report['from']} on the receiver got {got}; pod-{number} says {said}")
done()
