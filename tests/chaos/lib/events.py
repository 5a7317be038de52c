"""What happens to an installation in a cell of the table, and the alerts that come meanwhile."""

import threading
import time
from collections.abc import Callable

import harness

from .node import Node
from .setups import (
    GROUP_INTERVAL_S,
    GROUP_WAIT_S,
    POST_INTERVAL_S,
    SETUPS,
    Installation,
    config,
)

FIRE, END = True, False
# The second since the event, the group, its alerts, and what they do. The sender repeats its posts just before the
# event, so a node that a rollout starts hears of an end in `long` before it hears of that group's other alerts.
# `big` and `rack` are too large for a datagram.
LOAD = [
    (-20, "long", range(6), FIRE),
    (-20, "big", range(30), FIRE),
    (-20, "whole", range(2), FIRE),
    (-4, "first", range(2), FIRE),
    (6, "long", range(1), END),
    (8, "first", range(2, 3), FIRE),
    (12, "second", range(3), FIRE),
    (18, "long", range(1, 2), END),
    (20, "whole", range(2), END),
    (33, "long", range(2, 3), END),
    (36, "rack", range(10), FIRE),
    (37, "rack", range(10, 20), FIRE),
    (38, "rack", range(20, 30), FIRE),
    (42, "big", range(15), END),
    (60, "first", range(1), END),
    (75, "rack", range(10), END),
    (80, "second", range(3), END),
]
# The new route takes the second alert of `split` away, so the end of the first must close the incident. The third
# begins more than a flush later, but within two minutes of each node's start.
NEW_ROUTE_LOAD = [
    (-20, "split", range(2), FIRE),
    (40, "split", range(1), END),
    (100, "split", range(2, 3), FIRE),
]
# A node may hold a "resolved" for this long after its start, and a first page may take this long.
WAIT_S = 120
MIN_READY_S = 10
# A single restart is timed so that the node returns soon after each slow way in which peers may search for it: a timer
# of 10 s that runs from their start, delays that double from 1 s, and a lookup every 15 s. Those peers are over a minute
# old, because a young node searches faster.
STOP_AFTER_S = 30
SLOW_TIMER_S = 10
PAST_SLOW_TIMER_S = 3
OUTAGE_S = 20
# The rule of one alert has its turn this long after the node's return.
POSTPONED_S = 10

Change = tuple[int, str, range, bool]
Event = Callable[[Installation], None]


def play(setup: Installation, event: str, previous: str) -> None:
    """`previous` is the program with which the nodes of an upgrade begin."""
    if event == "upgrade":
        for node in setup.members:
            node.binary = previous
    setup.start_members()

    if event == "sender-restart":
        restart_sender(setup)
        return

    begins_at = setup.sender.next_post + 1
    if begins_at + LOAD[0][0] < time.time():
        begins_at += POST_INTERVAL_S
    changes = sorted(LOAD + NEW_ROUTE_LOAD, key=lambda change: change[0]) if event == "new-route" else LOAD
    load = threading.Thread(target=post_load, args=(setup, changes, begins_at), daemon=True)
    load.start()

    setup.sleep(begins_at - time.time())
    setup.note(f"event: {event}")
    DURING_LOAD[event](setup)

    load.join()
    ends_at = max(setup.last_start + WAIT_S + GROUP_INTERVAL_S + 10, time.time() + GROUP_WAIT_S + WAIT_S)
    setup.sleep(ends_at - time.time())


def post_load(setup: Installation, changes: list[Change], begins_at: float) -> None:
    for second, group, members, firing in changes:
        setup.sleep(begins_at + second - time.time())
        setup.change(group, members, firing)


def restart_sender(setup: Installation) -> None:
    """The alerts expire under a silence, are flushed, and return. A new group must then be notified."""
    for group, members in (("long", range(6)), ("big", range(30))):
        setup.change(group, members, FIRE)
    setup.sleep(15)

    setup.first.add_silence(harness.silence("group=~.*-(long|big)"))
    for group in {labels["group"] for labels in setup.labels.values()}:
        setup.oracle.silence(group, time.time())
    setup.sender.restart(4 * POST_INTERVAL_S + GROUP_INTERVAL_S)

    setup.change("first", range(2), FIRE)
    setup.sleep(GROUP_INTERVAL_S + 10)


def kill_first(setup: Installation) -> None:
    """The node stays down, unless it is the only one of its site."""
    setup.kill(setup.first)
    if setup.setup.sites.count(setup.site_of[setup.first]) == 1:
        setup.sleep(3)
        setup.start(setup.first)


def add_node(setup: Installation) -> None:
    if not setup.is_clustered:
        setup.stop(setup.first)
        setup.is_clustered = True
        setup.peers.append(f"{setup.spare.host}:9094")
        setup.start(setup.first)

    setup.members.append(setup.spare)
    if setup.setup.has_pods:
        setup.update_dns_later()
    setup.start(setup.spare)


def rollout(update: Callable[[Installation, Node], None]) -> Event:
    """Restarts the nodes from the last to the first, as the shipped StatefulSet does."""

    def event(setup: Installation) -> None:
        for node in reversed(setup.members):
            setup.stop(node)
            if setup.setup.has_pods:
                setup.replace_pod(node)
            update(setup, node)
            setup.sleep(1)
            setup.start(node)
            setup.sleep(MIN_READY_S)

    return event


def restart_under_silence(setup: Installation, node: Node) -> None:
    """The node misses a silence and some pages, and gets posts as soon as it is back.

    If it notifies before it has met a peer, it sends `quiet` under the silence, repeats pages, and closes the incident
    of `swap`, of whose second alert it has not heard.
    """
    setup.change("swap", range(1), FIRE)
    setup.sleep(STOP_AFTER_S)
    setup.sleep((setup.last_start + PAST_SLOW_TIMER_S - time.time()) % SLOW_TIMER_S)

    peers = [other for other in setup.backends if other is not node]
    if not peers:
        setup.silence(node, "quiet")
    setup.stop(node)
    returns_at = time.time() + OUTAGE_S
    if peers:
        setup.silence(peers[0], "quiet")

    setup.change("quiet", range(2), FIRE)
    setup.change("swap", range(1, 2), FIRE)
    setup.change("swap", range(1), END)
    setup.sleep(returns_at - time.time())

    if setup.setup.has_pods:
        setup.replace_pod(node)
    setup.sender.postponed = {f"{site}-swap-1" for site in setup.sites}
    setup.start(node)
    setup.sender.repeat()

    setup.sleep(POSTPONED_S)
    setup.sender.postponed = set()
    setup.sender.repeat()


def restart_without_first(setup: Installation) -> None:
    setup.kill(setup.first)
    restart_under_silence(setup, setup.members[-1])


def change_route(setup: Installation) -> None:
    for site in setup.sites:
        setup.oracle.move(time.time(), f"{site}-split-1", 1)
    rollout(lambda _, node: node.write_config(config(moved='instance=~".*-split-1"')))(setup)


def upgrade(setup: Installation, node: Node) -> None:
    node.binary = setup.bin


def revoke_key(setup: Installation) -> None:
    setup.sink.revoked = "/wrong-key"
    setup.write_key(setup.first, "wrong-key")


def cut_off_receiver(setup: Installation) -> None:
    setup.net.rules([{"src": [setup.first.name], "proto": "tcp", "port": setup.sink.port, "drop": 1}])


def refuse(setup: Installation) -> None:
    setup.sink.fail = 503
    setup.sleep(45)
    setup.sink.fail = 0


def drop_between_nodes(**rule: object) -> Event:
    def event(setup: Installation) -> None:
        names = [node.name for node in setup.members]
        setup.net.rules([{"src": names, "dst": names, "drop": 1, **rule}])

    return event


DURING_LOAD: dict[str, Event] = {
    "none": lambda _: None,
    "node-dies": kill_first,
    "node-added": add_node,
    "first-restarts": lambda setup: restart_under_silence(setup, setup.first),
    "restart-without-first": restart_without_first,
    "rollout": rollout(lambda *_: None),
    "new-config": rollout(lambda _, node: node.write_config(config(repeat_interval="3h"))),
    "new-route": change_route,
    "new-key": rollout(lambda setup, node: setup.write_key(node, "second-key")),
    "upgrade": rollout(upgrade),
    "wrong-key": revoke_key,
    "no-route": cut_off_receiver,
    "refusal": refuse,
    "firewall": drop_between_nodes(proto="tcp", older=True),
    "no-tcp": drop_between_nodes(proto="tcp"),
    "no-udp": drop_between_nodes(proto="udp"),
}
EVENTS = [*DURING_LOAD, "sender-restart"]


def makes_sense(setup: str, event: str) -> bool:
    sites = SETUPS[setup].sites
    if event == "restart-without-first":
        return sites.count(sites[0]) > 1
    return len(sites) > 1 or event not in ("first-restarts", "firewall", "no-tcp", "no-udp")
