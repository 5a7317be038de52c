"""A minute in which 60 alerts fire and nothing changes: what a node costs, and what it sends to its peers."""

import contextlib
import json
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass

from harness import stamp

from . import gen, host
from .host import Sink
from .large import Row
from .server import Server, cluster
from .tap import Tap

RULES = 10
ALERTS_PER_RULE = 6
# Seconds between two turns to post. In a minute, each rule of each Prometheus of a pair has one turn.
TURN = 60 // (2 * RULES)
# Seconds between two scrapes by one Prometheus.
SCRAPE_INTERVAL = 30
# Seconds that are not measured: the first notifications, and the gossip about them.
WARM_UP = 30


@dataclass
class Site:
    """An installation: its nodes, and the number of Prometheus servers that post to all of them."""

    case: str
    nodes: list[Server]
    senders: int
    starts: str

    def post(self, sender: int, rule: int) -> None:
        """Posts the alerts of one rule. The senders differ only in the host of their links."""
        alerts = [gen.alert(rule * ALERTS_PER_RULE + number, self.starts, ALERTS_PER_RULE) for number in range(ALERTS_PER_RULE)]
        for alert in alerts:
            alert["endsAt"] = stamp(240)
            alert["generatorURL"] = alert["generatorURL"].replace("prometheus-0", f"prometheus-{sender}")
        body = json.dumps(alerts)

        # As Prometheus does, this posts to all nodes at once.
        with ThreadPoolExecutor(len(self.nodes)) as pool:
            assert set(pool.map(lambda node: node.post("/api/v2/alerts", body).status, self.nodes)) == {200}

    def take_turn(self, turn: int) -> None:
        sender, rule = turn // RULES % 2, turn % RULES
        if sender < self.senders:
            self.post(sender, rule)
        if turn * TURN % (SCRAPE_INTERVAL // self.senders) == 0:
            for node in self.nodes:
                assert node.get("/metrics", headers={"Accept-Encoding": "gzip"}).status == 200

    def used(self, tap: Tap | None) -> dict[str, float]:
        """What all nodes have used since their start."""
        used = {"cpu_us": sum(node.cpu() for node in self.nodes) * 1e6,
                "written_kib": sum(host.written_bytes(node.pid) for node in self.nodes) / 1024}
        if tap:
            used["peer_kb"] = tap.bytes_at({node.cluster_port for node in self.nodes}) / 1000
        return used


def play(sites: list[Site], turns: range) -> None:
    began = time.monotonic()
    for done, turn in enumerate(turns, 1):
        for site in sites:
            site.take_turn(turn)
        time.sleep(max(0, began + done * TURN - time.monotonic()))


def start(binary: str, config: str, size: int) -> list[Server]:
    """`size` 0 is one node without clustering."""
    return cluster(binary, config, size, ["--cluster.settle-timeout=5s"]) if size else [Server(binary, config)]


def measure(binary: str, full: bool, cases: dict[str, tuple[int, int]], tap: Tap | None = None) -> Iterator[Row]:
    """Runs all `cases` at the same time. Each has the size of its cluster and its number of senders."""
    minutes = 10 if full else 2
    with Sink() as sink, contextlib.ExitStack() as stack:
        config = gen.config(sink.port, group_wait="5s", group_interval="5m", inhibit=1, teams=0)
        sites = []
        for case, (size, senders) in cases.items():
            site = Site(case, start(binary, config, size), senders, stamp(-1))
            sites.append(site)
            for node in site.nodes:
                stack.callback(node.end)
                node.wait_ready()
            for rule in range(RULES):
                site.post(0, rule)

        first = WARM_UP // TURN
        play(sites, range(first))
        notified = sink.stats()["count"]
        before = [site.used(tap) for site in sites]
        play(sites, range(first, first + minutes * 60 // TURN))
        after = [site.used(tap) for site in sites]
        assert sink.stats()["count"] == notified >= RULES * len(sites), "all groups are notified before the measured time"

        for site, then, now in zip(sites, before, after, strict=True):
            node_minutes = len(site.nodes) * minutes
            yield {"case": site.case, "unit": "node-minute", "n": node_minutes, "rss_mib": max(node.rss() for node in site.nodes),
                   **{key: (now[key] - then[key]) / node_minutes for key in now}}


def ordinary_minute(binary: str, full: bool) -> Iterator[Row]:
    cases = {"ordinary minute, no clustering": (0, 2), "ordinary minute, a cluster of one": (1, 2), "ordinary minute, three nodes": (3, 2)}
    yield from measure(binary, full, cases)


def steady_traffic(binary: str, full: bool) -> Iterator[Row]:
    if not host.private_net:
        print("  skipped: traffic can be counted only in a private network")
        return

    with Tap() as tap:
        yield from measure(binary, full, {"steady traffic, a Prometheus pair": (3, 2), "steady traffic, one Prometheus": (3, 1)}, tap)
