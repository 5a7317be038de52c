"""The flags of the Helm chart on pods that have IPv6 addresses only: 0.0.0.0 listens on both address families.

prometheus-community/helm-charts #241, #2094.
"""

import time

from harness.hosts import sh
from lib import Hook, Server, alert, alone, check, done, webhook

from cluster import wait_joined

alone()
hook, pods = Hook(host="::1"), {"fd77::10": 9094, "fd77::11": 9095}
sh(*(f"ip addr add {pod}/64 dev lo nodad" for pod in pods))
peers = [f"--cluster.peer=[{pod}]:{port}" for pod, port in pods.items()]
nodes = [
    Server(
        webhook(hook),
        f"--web.listen-address=0.0.0.0:{port + 100}",
        f"--cluster.listen-address=0.0.0.0:{port}",
        f"--cluster.advertise-address=[{pod}]:{port}",
        *peers,
        host=pod,
        port=port + 100,
    )
    for pod, port in pods.items()
]
wait_joined(nodes)
for node in nodes:
    node.send(alert("Down", starts=0, ends=600))
hook.wait(1)
time.sleep(3)
check(len(hook.requests) == 1, f"alerts posted over IPv6 are notified once ({len(hook.requests)})")
done()
