"""One of three machines loses its disk, and comes back at the same address under a new name. No peer is missing then.

prometheus/alertmanager #1820, #2285.
"""

import shutil
import time

from lib import Hook, Server, alert, check, ctl, done, free_port, wait_for, webhook
from messages import statuses

from cluster import wait_joined

hook, addresses = Hook(), [f"127.0.0.1:{free_port()}" for _ in range(3)]
peers = [f"--cluster.peer={address}" for address in addresses]
nodes = [Server(webhook(hook), f"--cluster.listen-address={own}", *peers) for own in addresses]
wait_joined(nodes)
for node, down_for in ((nodes[0], 8), (nodes[1], 0)):
    node.kill()
    shutil.rmtree(node.storage)
    time.sleep(down_for)
    node.start()
    time.sleep(8)
for node in nodes:
    node.send(alert("Backup", ends=5))
check(wait_for(lambda: statuses(hook) == ["firing", "resolved"], 10), f"an alert that expires: {statuses(hook)}")
failed = [node.metric("alertmanager_cluster_failed_peers") for node in nodes]
check(failed == [0] * 3, f"failed peers: {failed}")
doctor = ctl("cluster", "doctor", *[node.url for node in nodes])
check(doctor.returncode == 0, "doctor: " + doctor.stdout.strip().splitlines()[-1].strip())
done()
