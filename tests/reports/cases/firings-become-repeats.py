"""An alert fires three times for a receiver without send_resolved. With the sending node down, the report still counts no
repeats."""
import time

from lib import Hook, Server, alert, check, done, free_port, stamp, webhook

hook = Hook()
CONFIG = webhook(hook, receiver="    send_resolved: false")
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
for firing in range(3):
    start = stamp(0)
    post(alert("Flaps", starts=start, ends=600))
    assert hook.wait(firing + 1)
    time.sleep(3)
    post(alert("Flaps", starts=start, ends=0))
    time.sleep(4)
for when in ("with all nodes", "without the first"):
    total = nodes[1].call("GET", "/api/v2/carillon/report")[1]["total"]
    check((total["firing"], total["repeats"]) == (3, 0), f"{when}: {total['firing']} sent, {total['repeats']} repeats")
    nodes[0].proc.kill()
    time.sleep(2)
done()
