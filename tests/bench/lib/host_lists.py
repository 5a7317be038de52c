"""Silences with lists of hosts, as a script makes them for each batch that it patches."""

import random
import time
from collections.abc import Iterator

from harness import alert, silence

from .large import MATCHED, Row, sized, started
from .server import Server

CONFIG = "route: {receiver: none, group_wait: 1h}\nreceivers: [{name: none}]\n"
# Seconds for a server to return freed memory.
REST = 2


def lists(count: int, length: int) -> list[list[str]]:
    """No host is in two lists. The dots are not escaped, so that each list needs a program."""
    chance = random.Random(1)
    hosts = []
    for number in chance.sample(range(1_000_000), count * length):
        role = chance.choice(["web", "db", "cache", "kafka", "app"])
        site = chance.choice(["fra1", "ams3", "nyc2"])
        hosts.append(f"{role}-{number:06d}.{site}.example.org:9100")
    return [hosts[start : start + length] for start in range(0, len(hosts), length)]


def add(server: Server, hosts: list[str]) -> str:
    return server.add_silence(silence("instance=~" + "|".join(hosts)))


def match(server: Server, name: str, batches: list[list[str]], silences: int) -> None:
    """Has a new alert for the last host of some lists matched against all silences."""
    server.send(*[alert(name, ends=3600, instance=hosts[-1]) for hosts in batches[:MATCHED]])
    found = [len(each["status"]["silencedBy"]) for each in server.alerts(filter=f"alertname={name}")]
    assert found == [silences] * MATCHED, f"each alert has {silences} silences"


def memory(server: Server, case: str, count: int) -> Row:
    time.sleep(REST)
    return {"case": case, "unit": "silence", "n": count, "rss_mib": server.rss(), "peak_mib": server.peak()}


def active(binary: str, batches: list[list[str]], case: str) -> Iterator[Row]:
    with started(binary, CONFIG) as (server, _):
        for hosts in batches:
            add(server, hosts)
        match(server, "First", batches, 1)
        yield memory(server, f"active, {case}", len(batches))

        _, cpu = server.measure(lambda: match(server, "Second", batches, 1))
        yield {"case": f"matching, {case}", "unit": "alert", "n": MATCHED, "cpu_us": cpu * 1e6 / MATCHED}


def expired(binary: str, batches: list[list[str]], case: str) -> Iterator[Row]:
    with started(binary, CONFIG) as (server, _):
        for hosts in batches:
            server.expire(add(server, hosts))
        match(server, "First", batches, 0)
        yield memory(server, f"expired, {case}", len(batches))

        server.hang_up()
        server.stop(timeout=120)
        with started(binary, CONFIG, server.storage) as (again, cost):
            assert again.metric("alertmanager_silences", state="expired") == len(batches), "all silences are back"
            yield {"case": f"restart, expired, {case}", "unit": "start", "n": 1, **cost}


def host_lists(binary: str, full: bool) -> Iterator[Row]:
    for usual, length in (400, 10), (400, 50), (100, 500):
        batches = lists(sized(usual, full), length)
        case = f"{len(batches)} lists of {length} hosts"
        yield from active(binary, batches, case)
        yield from expired(binary, batches, case)
