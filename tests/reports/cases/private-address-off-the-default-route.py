"""A node whose private address is on a network without a default route, or on a second interface, advertises that address."""

from harness.hosts import sh
from lib import Hook, Server, alone, check, done, webhook


def interface(name, address):
    sh(f"ip link add {name} type veth peer name {name}2", f"ip link set {name} up", f"ip link set {name}2 up", f"ip addr add {address} dev {name}")


def advertises(case):
    server = Server(webhook(Hook()), "--cluster.listen-address=0.0.0.0:9094", "--cluster.peer=192.168.7.2:9095")
    addresses = [peer["address"] for peer in server.status()["cluster"]["peers"]]
    check(addresses == ["192.168.7.2:9094"], f"{case}: {addresses}")
    server.stop()


alone()
interface("inner", "192.168.7.2/24")
advertises("no default route")
interface("outer", "198.51.100.7/24")
sh("ip route add default via 198.51.100.1")
advertises("public default route")
done()
