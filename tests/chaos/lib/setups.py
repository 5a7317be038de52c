"""The installations that the manual and other people's guides describe, and what an operator can do to one."""

import collections
import dataclasses
import enum
import json
import pathlib
import random
import subprocess
import threading
import time
from typing import Any

from . import net
from .env import Env
from .node import Node
from .oracle import SECOND_TEAM
from .sink import Sink

GROUP_WAIT_S = 5
# It exceeds the wait of the last of three Alertmanagers, as the default does.
GROUP_INTERVAL_S = 40
POST_INTERVAL_S = 30
DNS_LAG_S = 30

FALLBACK_PORT = 9001
# The first route of config/fallback.yml.
FALLBACK_ROUTE = {
    "matchers": ['alertname="NotificationUndelivered"', 'receiver="pager"'],
    "receiver": "fallback",
    "group_by": ["..."],
    "group_wait": "45s",
}
# The login is alice:secret.
WEB_CONFIG = "basic_auth_users: {alice: '$2b$04$5sUQX0iP1RPwxF6DcGJhMeTkci0OlPMUAf.Z8gaYR/DsFzoXCbbAu'}\n"
LOGIN = {"Authorization": "Basic YWxpY2U6c2VjcmV0"}
CLUSTER_SECRET = "q2sVnE0b8mJx5cW7tYhK3uLzR9dAfG1pN6oXiT4eBvM=\n"


def config(repeat_interval: str = "4h", moved: str | None = None) -> str:
    """`moved` is a matcher for the alerts that go to the second team."""
    route = {
        "receiver": "pager",
        "group_by": ["site", "group"],
        "group_wait": f"{GROUP_WAIT_S}s",
        "group_interval": f"{GROUP_INTERVAL_S}s",
        "repeat_interval": repeat_interval,
        "routes": [FALLBACK_ROUTE],
    }
    fallback = {"url": f"http://{net.HUB_IP}:{FALLBACK_PORT}/", "send_resolved": False}
    receivers = [
        {"name": "pager", "webhook_configs": [{"url_file": "url"}]},
        {"name": "fallback", "webhook_configs": [fallback]},
    ]
    if moved:
        route["routes"].append({"matchers": [moved], "receiver": SECOND_TEAM})
        receivers.append({"name": SECOND_TEAM, "webhook_configs": [{"url_file": "url"}]})
    return json.dumps({"route": route, "receivers": receivers}, indent=2)


class Posts(enum.Enum):
    TO_ALL = "to each node of the site"
    SPREAD = "through a balancer, each to any node"
    KEPT = "through a balancer that keeps its connection while the node runs"


class Peers(enum.Enum):
    """What `--cluster.peer` names. Nodes that name only the first have Alertmanager's flags, and so no cluster secret."""

    ALL = "all nodes"
    FIRST = "the address of the first node, which itself names no peer"
    FIRST_BY_NAME = "the first node's host name, on that node too. A name exists only while its node runs"


@dataclasses.dataclass(frozen=True)
class Setup:
    sites: tuple[str, ...]
    """The site of each node."""
    posts: Posts = Posts.TO_ALL
    peers: Peers = Peers.ALL
    has_pods: bool = False
    """Pods have logins, no cluster secret, a headless name, and a new address and an empty disk at each start."""


THREE = ("east",) * 3
SETUPS = {
    "single": Setup(("east",)),
    "machines": Setup(THREE),
    "spread": Setup(THREE, Posts.SPREAD),
    "kept": Setup(THREE, Posts.KEPT),
    "pods": Setup(THREE, has_pods=True),
    "sites": Setup(("east", "west")),
    "star": Setup(THREE, peers=Peers.FIRST),
    "compose": Setup(("east",) * 2, peers=Peers.FIRST_BY_NAME),
}


def host_name(node: Node) -> str:
    return f"{node.name}.test"


class Installation(Env):
    """A setup that runs. It has one spare node, which belongs to the first site."""

    def __init__(self, setup: Setup, program: str, folder: str, seed: int) -> None:
        super().__init__(program, folder, seed=seed, log_level="info")
        self.setup = setup
        self.sites = sorted(set(setup.sites))
        self.is_clustered = len(setup.sites) > 1
        self.posts_of_rule: collections.Counter[str] = collections.Counter()
        self.mute: list[str] = []
        self.addresses_given = 0
        self.last_start = time.time()

        count = len(setup.sites)
        timers = {"gw": f"{GROUP_WAIT_S}s", "gi": f"{GROUP_INTERVAL_S}s", "interval": POST_INTERVAL_S}
        self.build(n=count + 1, fixed_names=True, **timers)
        self.fallback = Sink(net.HUB_IP, FALLBACK_PORT)
        self.fallback.node_of_ip = self.sink.node_of_ip
        self.members: list[Node] = self.nodes[:count]
        self.spare: Node = self.nodes[count]
        self.site_of = dict(zip(self.nodes, (*setup.sites, setup.sites[0]), strict=True))
        self.peers = [f"{node.host}:9094" for node in self.members]
        # The nodes that take posts. The first is the one to which a balancer keeps its connection.
        self.backends: list[Node] = []
        self.sender.targets = self.targets

        for node in self.nodes:
            self.install(node)
        if setup.has_pods:
            self.serve_dns({"am.test": [node.host for node in self.members]})
            self.peers = ["am.test:9094"]
        elif setup.peers is Peers.FIRST_BY_NAME:
            self.serve_dns({})
            self.peers = [f"{host_name(self.first)}:9094"]
        elif setup.peers is Peers.FIRST:
            self.peers = [f"{self.first.host}:9094"]

    @property
    def first(self) -> Node:
        """The node whose turn it is, and which gets all posts from a balancer that keeps its connection."""
        return self.members[0]

    def finish(self) -> dict[str, Any]:
        pathlib.Path(self.dir, "fallback.json").write_text(json.dumps(self.fallback.snapshot()))
        return super().finish()

    def install(self, node: Node) -> None:
        node.conf_path = f"{node.dir}/config.yml"
        node.write_config(config())
        self.write_key(node, "first-key")
        pathlib.Path(node.dir, "web.yml").write_text(WEB_CONFIG)
        pathlib.Path(node.dir, "cluster-secret").write_text(CLUSTER_SECRET)
        node.headers = LOGIN if self.setup.has_pods else {}

    def write_key(self, node: Node, key: str) -> None:
        pathlib.Path(node.dir, "url").write_text(f"{self.sink.url}/{self.site_of[node]}/{key}\n")

    def serve_dns(self, records: dict[str, list[str]]) -> None:
        self.dns = net.Dns()
        self.dns.records = records
        self.dns.start()

        resolver = pathlib.Path(self.dir, "resolv.conf")
        resolver.write_text(f"nameserver {net.HUB_IP}\noptions timeout:1 attempts:2\n")
        subprocess.run(["mount", "--bind", resolver, pathlib.Path("/etc/resolv.conf").resolve()], check=True)

    def update_dns_later(self) -> None:
        records = {"am.test": [node.host for node in self.members]}
        lag = threading.Timer(DNS_LAG_S, setattr, (self.dns, "records", records))
        lag.daemon = True
        lag.start()

    def flags_for(self, node: Node) -> list[str]:
        if not self.is_clustered:
            return ["--cluster.listen-address="]

        peers = [] if self.setup.peers is Peers.FIRST and node is self.first else self.peers
        flags = ["--cluster.listen-address=0.0.0.0:9094", *(f"--cluster.peer={peer}" for peer in peers)]
        if self.setup.peers is not Peers.ALL:
            return flags
        if self.setup.has_pods:
            return [*flags, "--web.config.file=web.yml"]

        # Alertmanager has no cluster secret.
        usage = subprocess.run([node.binary, "--help"], stdout=subprocess.PIPE, stderr=subprocess.STDOUT, check=False)
        return [*flags, "--cluster.secret-file=cluster-secret"] if b"cluster.secret-file" in usage.stdout else flags

    def targets(self, labels: dict[str, str]) -> list[str]:
        names = [node.name for node in self.backends if self.site_of[node] == labels["site"]]
        if self.setup.posts is Posts.SPREAD:
            # Each post has a draw of its own, so a node that is back a moment later does not shift all further posts.
            rule = labels["rulegroup"]
            self.posts_of_rule[rule] += 1
            names.sort(key=lambda name: random.Random(f"{self.seed} {rule} {self.posts_of_rule[rule]} {name}").random())
        return names if self.setup.posts is Posts.TO_ALL else names[:1]

    def start_members(self) -> None:
        for node in self.members:
            self.start(node)
        if self.is_clustered and self.wait_ready(90) is None:
            raise RuntimeError(f"the cluster did not form: {[node.cluster() for node in self.members]}")

    def start(self, node: Node) -> None:
        if self.setup.peers is Peers.FIRST_BY_NAME:
            self.dns.records[host_name(node)] = [node.host]

        node.start()
        self.last_start = time.time()
        if not self.wait_for(node.is_ready, 60, every=0.25):
            raise RuntimeError(f"{node.name} is not ready")
        self.backends = [*self.backends, node]

    def stop(self, node: Node) -> None:
        self.backends = [other for other in self.backends if other is not node]
        node.stop()
        self.forget_name(node)

    def kill(self, node: Node) -> None:
        node.kill()
        self.backends = [other for other in self.backends if other is not node]
        self.forget_name(node)

    def forget_name(self, node: Node) -> None:
        if self.setup.peers is Peers.FIRST_BY_NAME:
            del self.dns.records[host_name(node)]

    def replace_pod(self, node: Node) -> None:
        node.wipe()
        self.addresses_given += 1
        node.host = f"{net.PREFIX}.{self.addresses_given}.{node.idx + 1}"
        self.net.set_ip(node.name, node.host)
        self.sink.node_of_ip[node.host] = node.name
        self.update_dns_later()

    def silence(self, node: Node, group: str) -> None:
        """Silences a group of each site before its alerts begin, so that nobody is to be told of them."""
        for site in self.sites:
            name = f"{site}-{group}"
            node.silence_group(name, comment=name)
            self.oracle.silence(name, time.time())
            self.mute.append(name)

    def change(self, group: str, members: range, firing: bool) -> None:
        """Lets these alerts of a group begin or end, at each site."""
        for site in self.sites:
            name = f"{site}-{group}"
            # A balancer may give the alerts of two rules to different nodes.
            rule = f"{name}-{members.start}"
            keys = [f"{name}-{member}" for member in members]
            for key in keys:
                labels = {"alertname": "Chaos", "site": site, "group": name, "instance": key, "rulegroup": rule}
                self.labels.setdefault(key, labels)

            now, episodes = self.sender.set([(key, self.labels[key]) for key in keys], firing)
            self.oracle.record(now, episodes, self.labels, firing)
        self.note(f"{'fire' if firing else 'resolve'} {group} {members.start}..{members.stop - 1}")
