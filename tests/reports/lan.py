"""Two nodes on machines of their own, so that a receiver can tell them apart by their addresses."""

import os

from harness.hosts import Host, own_machine, sh
from lib import ROOT, Server

from cluster import wait_joined

HERE = "10.77.0.1"
FIRST = "10.77.0.2"
SECOND = "10.77.0.3"


def own_lan() -> None:
    """Go on in a network of one's own, at the address HERE. Call it before any thread starts."""
    own_machine(ROOT, {})
    sh(
        "ip link add br0 address 02:77:00:00:00:01 type bridge",
        f"ip addr add {HERE}/24 dev br0",
        "ip link set br0 up",
    )


def two_nodes(config: str) -> list[Server]:
    """The nodes at FIRST and SECOND, in the cluster's order, when they see each other."""
    nodes = [_node(config, 0, FIRST), _node(config, 1, SECOND)]
    wait_joined(nodes)
    return nodes


def _node(config: str, number: int, address: str) -> Server:
    host = Host()
    namespace = f"/proc/{os.getpid()}/fd/{host.descriptor}"
    sh(
        f"ip link add port{number} type veth peer name eth0 netns {namespace}",
        f"ip link set port{number} master br0 up",
    )
    host.sh(f"ip addr add {address}/24 dev eth0", "ip link set eth0 up")

    flags = [
        f"--cluster.listen-address={address}:9094",
        f"--cluster.peer-name=n{number}",
        f"--cluster.peer={FIRST}:9094",
        f"--cluster.peer={SECOND}:9094",
    ]
    with host.entered():
        return Server(config, *flags, host=address, port=9093)
