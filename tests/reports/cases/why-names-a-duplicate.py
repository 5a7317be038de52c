"""Two nodes that do not know each other both notify. Once they have met, `why` names the one that sent the duplicate."""

import time

from harness import free_port
from lib import Hook, Server, alert, check, ctl, done, wait_for, webhook

hook, ports, down = Hook(), [free_port(), free_port()], alert("Down", starts=0, ends=600)
nodes = [Server(webhook(hook), f"--cluster.peer-name={name}", "--cluster.settle-timeout=1s", cluster_port=port) for name, port in zip(["east", "west"], ports)]
for count, node in enumerate(nodes, 1):
    node.send(down)
    assert hook.wait(count)
    time.sleep(1)
Server(webhook(hook), *[f"--cluster.peer=127.0.0.1:{port}" for port in ports], cluster_port=free_port())


def why():
    return " ".join(ctl("why", "Down", url=nodes[0].url).stdout.split())


check(wait_for(lambda: "got a duplicate from west" in why(), 30), f"the node is named: {why()}")
done()
