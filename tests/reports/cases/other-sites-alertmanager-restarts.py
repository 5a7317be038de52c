"""Two sites share silences; each has its own Prometheus and its own team. The west still runs Alertmanager, and restarts it.
The team of the east hears nothing of the west's alerts. Needs `alertmanager` in CARILLON_PEER_DIR."""

import os
import time

from lib import BIN, Hook, Server, alert, alone, check, done, stamp, wait_for, webhook
from messages import statuses

from cluster import wait_joined

alone()
east_team, west_team = Hook(), Hook()
hosts = ["127.0.0.2", "127.0.0.3"]
flags = [f"--cluster.peer={host}:9094" for host in hosts] + [
    "--cluster.peer-timeout=2s"
]
programs = os.environ.get("CARILLON_PEER_DIR", "/opt/alertmanager")


def site(team, host, program):
    # A node looks for an Alertmanager's API at its own web port.
    return Server(
        webhook(team, "  group_by: [alertname, site]"),
        f"--cluster.listen-address={host}:9094",
        *flags,
        host=host,
        port=9093,
        program=program,
        wait=False,
    )


def wait_up(node):
    """`Server.ready` cannot tell two listeners with one port apart."""
    if not wait_for(lambda: node.answers("GET", "/-/ready"), 30):
        raise SystemExit(node.log())


west = site(west_team, hosts[0], f"{programs}/alertmanager")
wait_up(west)
east = site(east_team, hosts[1], BIN)
wait_up(east)
wait_joined([west, east])
began = stamp(0)


def repeat(seconds):
    for _ in range(seconds // 2):
        west.send(alert("DiskFull", starts=began, ends=20, site="west"))
        time.sleep(2)


repeat(8)
west.stop()
time.sleep(2)
west.spawn()
wait_up(west)
repeat(50)
check(
    statuses(west_team, "DiskFull") == ["firing"],
    f"the west's team got {statuses(west_team, 'DiskFull')}",
)
check(
    not statuses(east_team, "DiskFull"),
    f"the east's team got {statuses(east_team, 'DiskFull')}",
)
done()
