"""On a dual-stack pod the operator's [$(POD_IP)]:9094 becomes [IPV6,IPV4]:9094. Alertmanager warns, listens everywhere and runs.

prometheus-operator/prometheus-operator #6611.
"""

from harness.hosts import sh
from lib import Hook, Server, alert, alone, check, done, webhook

from cluster import wait_joined

alone()
sh("ip addr add 10.77.0.10/24 dev lo", "ip addr add fd77::10/64 dev lo nodad")
hook, ports = Hook(), (9094, 9095)
peers = [f"--cluster.peer=10.77.0.10:{port}" for port in ports]
nodes = [Server(webhook(hook), f"--cluster.listen-address=[fd77::10,10.77.0.10]:{port}", *peers) for port in ports]
wait_joined(nodes)
for node in nodes:
    node.send(alert("Down", starts=0, ends=600))
check(hook.wait(1), "the nodes form a cluster, and the alert is notified")
done()
