"""The kinds of host and the flags. `{n}` is the host's number, 1 or 2."""

import dataclasses
import socket


@dataclasses.dataclass
class Kind:
    name: str
    # By interface. The last address is the one that peers are given.
    addresses: dict
    gateways: tuple = ()
    commands: tuple = ()
    # As by systemd's RestrictAddressFamilies, or a kernel without it.
    lacks_family: int = 0
    # Only the cases with these names; all if empty.
    only: tuple = ()

    def ips(self, n):
        return [address.format(n=n).split("/")[0] for addresses in self.addresses.values() for address in addresses]

    def host_name(self, n):
        return f"{self.name.replace(' ', '-').lower()}-{n}"


PRIVATE, PRIVATE6, PUBLIC, PUBLIC6 = "10.1.0.{n}/24", "fd01::{n}/64", "203.0.114.{n}/24", "3fff::{n}/64"
GATEWAY, GATEWAY6, PUBLIC_GATEWAY = "10.1.0.254", "fd01::fe", "203.0.114.254"
WILDCARDS = ("default", "no host", "IPv6 wildcard", "public allowed", "web default", "web IPv4 wildcard")

KINDS = [
    Kind("one interface", {"eth0": [PRIVATE]}, (GATEWAY,)),
    Kind("two interfaces", {"eth0": [PUBLIC], "eth1": [PRIVATE]}, (PUBLIC_GATEWAY,)),
    Kind("no gateway", {"eth0": [PRIVATE]}),
    Kind("IPv6 only", {"eth0": [PRIVATE6]}, (GATEWAY6,)),
    Kind("dual stack", {"eth0": [PRIVATE, PRIVATE6]}, (GATEWAY, GATEWAY6)),
    Kind("public only", {"eth0": [PUBLIC]}, (PUBLIC_GATEWAY,), only=(*WILDCARDS, "no peers")),
    Kind("public IPv6 only", {"eth0": [PUBLIC6]}, ("3fff::fe",), only=WILDCARDS),
    Kind("larger network", {"eth0": ["192.168.0.{n}/24"], "eth1": ["10.2.0.{n}/16"]}, only=("default",)),
    Kind("gateway on the smaller network", {"eth0": ["10.2.0.{n}/16"], "eth1": [PRIVATE]}, (GATEWAY,), only=("default",)),
    Kind("interface off", {"eth0": ["10.2.0.{n}/16"], "eth1": [PRIVATE]}, commands=("ip link set eth0 down",), only=("default",)),
    Kind("Docker", {"eth0": [PUBLIC], "eth1": [PRIVATE]}, (PUBLIC_GATEWAY,), only=("default",),
         commands=("ip link add docker0 type bridge", "ip addr add 172.17.0.1/16 dev docker0", "ip link set docker0 up")),
    Kind("IPv6 switched off", {"eth0": [PRIVATE]}, (GATEWAY,), ("echo 1 > /proc/sys/net/ipv6/conf/all/disable_ipv6",), only=WILDCARDS),
    Kind("no IPv6 sockets", {"eth0": [PRIVATE]}, (GATEWAY,), lacks_family=socket.AF_INET6, only=WILDCARDS),
    Kind("bindv6only", {"eth0": [PRIVATE6, PRIVATE]}, (GATEWAY,), ("echo 1 > /proc/sys/net/ipv6/bindv6only",), only=WILDCARDS),
    Kind("no netlink", {"eth0": [PRIVATE]}, (GATEWAY,), lacks_family=socket.AF_NETLINK, only=("default",)),
]

LISTEN, ADVERTISE, WEB = "--cluster.listen-address=", "--cluster.advertise-address=", "--web.listen-address="
DEFAULT, PEER = LISTEN + "0.0.0.0:9094", "--cluster.peer=[{other}]:9094"

# `{own}` and `{other}` are the hosts' addresses, `{name}` and `{other_name}` their names.
CASES = {
    "default": [DEFAULT, PEER],
    "no peers": [DEFAULT],
    "no host": [LISTEN + ":9094", PEER],
    "IPv6 wildcard": [LISTEN + "[::]:9094", PEER],
    "own address": [LISTEN + "[{own}]:9094", PEER],
    "mapped address": [LISTEN + "[::ffff:10.1.0.{n}]:9094", "--cluster.peer=[::ffff:10.1.0.{other_n}]:9094"],
    "foreign address": [LISTEN + "10.9.9.9:9094", PEER],
    "any port": [LISTEN + "0.0.0.0:0", ADVERTISE + "[{own}]:9094"],
    "public allowed": [DEFAULT, PEER, "--cluster.allow-insecure-public-advertise-address-discovery"],
    "Helm chart": [DEFAULT, ADVERTISE + "[{own}]:9094", "--cluster.peer={other_name}:9094"],
    "list of addresses": [LISTEN + "[fd01::{n},10.1.0.{n}]:9094", PEER],
    "own name": [LISTEN + "{name}:9094", PEER],
    "unknown name": [LISTEN + "unknown:9094", ADVERTISE + "[{own}]:9094", PEER],
    "localhost": [LISTEN + "localhost:9094", ADVERTISE + "[{own}]:9094", PEER],
    "advertise no host": [DEFAULT, ADVERTISE + ":9094", PEER],
    "advertise a name": [DEFAULT, ADVERTISE + "{name}:9094", PEER],
    "advertise no port": [DEFAULT, ADVERTISE + "10.1.0.{n}", PEER],
    "web default": [WEB + ":9093"],
    "web IPv4 wildcard": [WEB + "0.0.0.0:9093"],
    "web IPv6 wildcard": [WEB + "[::]:9093"],
    "web own address": [WEB + "[{own}]:9093"],
    "web own name": [WEB + "{name}:9093"],
    "web mapped address": [WEB + "[::ffff:127.0.0.1]:9093"],
    "web foreign address": [WEB + "10.9.9.9:9093"],
    "web two addresses": [WEB + "127.0.0.1:9093", WEB + "[::1]:9093"],
    "web wildcard and IPv6": [WEB + "0.0.0.0:9093", WEB + "[::1]:9093"],
}

# Where Carillon differs on purpose (docs/differences.md): (kind or None, case), and what it does instead.
WORKS = {"starts": True, "web": "{ipv4} ::1", "port": "{ipv4} ::1", "advertises": "10.1.0.1:9094", "cluster": True}
OWN = {"advertises": "{own_port}", "cluster": True}
DIFFERENCES = {
    (None, "own name"): {**OWN, "port": "{own}"},
    (None, "list of addresses"): OWN,
    ("dual stack", "list of addresses"): {**OWN, "advertises": "10.1.0.1:9094"},
    (None, "web wildcard and IPv6"): {"starts": True, "web": "{ipv4} ::1"},
    ("Docker", "default"): WORKS,
    ("no netlink", "default"): WORKS,
    ("no IPv6 sockets", "IPv6 wildcard"): {**WORKS, "web": "{ipv4}", "port": "{ipv4}"},
    ("public only", "no peers"): {**WORKS, "advertises": "127.0.0.1:9094", "cluster": None},
}
