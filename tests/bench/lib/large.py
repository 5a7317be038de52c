"""The large organisation: many receivers, many silences with expressions, and many nodes. Full scale is ten times the size."""

import contextlib
import json
import statistics
import subprocess
import tempfile
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor

from harness import silence

from . import gen, host
from .host import Load, Sink
from .server import Server, cluster

Row = dict[str, str | float]

# Starts and reloads of which the median is taken.
REPEATS = 3
# Seconds in which traffic is counted: the first flush, and the gossip after it.
WINDOW = 15
# Alerts that are matched against the silences.
MATCHED = 20


def sized(usual: int, full: bool) -> int:
    return usual * 10 if full else usual


def median_row(case: str, unit: str, samples: list[dict[str, float]]) -> Row:
    medians = {key: statistics.median(sample[key] for sample in samples) for key in samples[0]}
    return {"case": case, "unit": unit, "n": 1, **medians}


def sample(server: Server, cpu: float, wall: float) -> dict[str, float]:
    return {"cpu_us": cpu * 1e6, "wall_s": wall, "rss_mib": server.rss(), "peak_mib": server.peak()}


@contextlib.contextmanager
def started(binary: str, config: str, data: str | None = None) -> Iterator[tuple[Server, dict[str, float]]]:
    """A server that is quiet again, and what its start has cost."""
    server = Server(binary, config, data=data)
    try:
        wall = server.wait_ready(timeout=600, pause=0.02)
        server.settle()
        yield server, sample(server, server.cpu(), wall)
    finally:
        server.end()


def reload(server: Server) -> dict[str, float]:
    def timed() -> float:
        began = time.perf_counter()
        assert server.reload().status == 200, "the reload failed"
        return time.perf_counter() - began

    wall, cpu = server.measure(timed)
    return sample(server, cpu, wall)


def teams(count: int) -> str:
    """A route and a webhook for each team. Nothing is sent to them."""
    lines = ["route:", "  receiver: team-0", "  routes:"]
    for team in range(count):
        lines += [f"  - receiver: team-{team}", f"    matchers: ['namespace=\"team-{team}\"']"]

    lines.append("receivers:")
    for team in range(count):
        lines += [f"- name: team-{team}", "  webhook_configs:", f"  - url: https://127.0.0.1:9/{team}"]
    return "\n".join(lines) + "\n"


def start_and_reload(binary: str, config: str, case: str) -> Iterator[Row]:
    starts = []
    reloads = []
    for _ in range(REPEATS):
        with started(binary, config) as (server, cost):
            starts.append(cost)
            reloads.append(reload(server))

    yield median_row(f"start, {case}", "start", starts)
    yield median_row(f"reload, {case}", "reload", reloads)


def large_tls(binary: str, full: bool) -> Iterator[Row]:
    count = sized(500, full)
    with tempfile.TemporaryDirectory(prefix="bench-") as folder:
        command = ["openssl", "req", "-x509", "-newkey", "rsa:2048", "-nodes", "-subj", "/CN=bench", "-keyout", "key", "-out", "cert"]
        subprocess.run(command, cwd=folder, check=True, capture_output=True)

        files = {"ca_file": f"{folder}/cert", "cert_file": f"{folder}/cert", "key_file": f"{folder}/key"}
        config = f"global:\n  http_config:\n    tls_config: {json.dumps(files)}\n{teams(count)}"
        yield from start_and_reload(binary, config, f"{count} receivers with one certificate")


def large_config(binary: str, full: bool) -> Iterator[Row]:
    count = sized(5_000, full)
    yield from start_and_reload(binary, teams(count), f"{count} receivers and routes")


def post(server: Server, requests: list[bytes], connections: int = 1) -> None:
    with Load(server.port, connections, server.dir) as load:
        load.plan(requests)
        load.go()


def pod_silence(start: str, number: int) -> bytes:
    """Its expression needs a program, and matches the alert of the same number."""
    body = silence(f"pod=~{start}-{number:07d}-[a-z0-9]+-[a-z0-9]{{5}}", ends=6 * 3600)
    return gen.http("POST", "/api/v2/silences", json.dumps(body).encode())


def use_silences(server: Server) -> None:
    """Has some alerts matched, so that a program cannot postpone its work beyond the measurement."""
    post(server, gen.stamped(gen.alert_batches(MATCHED), 3600))
    assert [len(alert["status"]["silencedBy"]) for alert in server.alerts()] == [1] * MATCHED, "each alert has its silence"


def many_silences(binary: str, full: bool, start: str, kind: str) -> Iterator[Row]:
    count = sized(20_000, full)
    case = f"{count} silences {kind}"
    with Sink() as sink, started(binary, gen.config(sink.port)) as (first, _):
        post(first, [pod_silence(start, number) for number in range(count)], connections=16)
        first.settle()
        before = first.cpu()
        use_silences(first)
        first.settle()
        yield {"case": f"matching, {case}", "unit": "alert", "n": MATCHED, "cpu_us": (first.cpu() - before) * 1e6 / MATCHED}
        yield {"case": f"memory, {case}", "unit": "silence", "n": count, "rss_mib": first.rss(), "peak_mib": first.peak()}

        first.hang_up()
        first.stop(timeout=120)
        restarts = []
        for _ in range(1 if full else REPEATS):
            with started(binary, gen.config(sink.port), first.storage) as (again, cost):
                restarts.append(cost)
                assert again.metric("alertmanager_silences", state="active") == count, "all silences are back"
                use_silences(again)
                again.hang_up()
                again.stop(timeout=120)
        yield median_row(f"restart, {case}", "start", restarts)


def large_silences(binary: str, full: bool) -> Iterator[Row]:
    yield from many_silences(binary, full, "app", "with expressions")


def large_unindexed(binary: str, full: bool) -> Iterator[Row]:
    """Without a plain prefix, every expression has to run for every alert."""
    yield from many_silences(binary, full, "[a-z]+", "without a prefix")


def pod_routes(count: int) -> str:
    """Each route's expression needs a program, and matches the alert of the same number."""
    kinds = ["app-N-[a-z0-9]+-[a-z0-9]{5}", "[a-z]+-N-.+", ".*-(N|canary)-.*", "(?i)APP-N-.*"]
    lines = ["route:", "  receiver: default", "  group_by: [alertname, cluster, namespace]", "  group_wait: 1h", "  routes:"]
    for number in range(count):
        pattern = kinds[number % len(kinds)].replace("N", f"{number:07d}")
        lines += ["  - receiver: team", f"    matchers: ['pod=~\"{pattern}\"']"]

    lines += ["receivers:", "- name: default", "- name: team"]
    return "\n".join(lines) + "\n"


def large_routes(binary: str, full: bool) -> Iterator[Row]:
    count = sized(200, full)
    alerts = 10_000
    case = f"{count} routes with expressions"
    with started(binary, pod_routes(count)) as (server, cost):
        yield {"case": f"start, {case}", "unit": "start", "n": 1, **cost}

        requests = gen.stamped(gen.alert_batches(alerts), 3600)
        _, cpu = server.measure(lambda: post(server, requests))
        cost = {"cpu_us": cpu * 1e6 / alerts, "rss_mib": server.rss(), "peak_mib": server.peak()}

        receivers = [alert["receivers"][0]["name"] for alert in server.alerts()]
        assert len(receivers) == alerts, "all alerts were taken"
        assert receivers.count("team") == count, "each route has its alert"
        yield {"case": f"new alerts, {case}", "unit": "alert", "n": alerts, **cost}


def traffic(binary: str, size: int, alerts: int) -> Row:
    with Sink() as sink, contextlib.ExitStack() as stack:
        nodes = cluster(binary, gen.config(sink.port, group_wait="5s"), size, ["--cluster.settle-timeout=5s"])
        for node in nodes:
            stack.callback(node.end)
        requests = gen.stamped(gen.alert_batches(alerts), 3600)

        # As Prometheus does, this posts to all nodes at once.
        loads = [stack.enter_context(Load(node.port, 1, node.dir)) for node in nodes]
        for load in loads:
            load.plan(requests)
        before = host.loopback_counters()[0]
        with ThreadPoolExecutor(size) as pool:
            list(pool.map(Load.go, loads))
        time.sleep(WINDOW)
        node_bytes = (host.loopback_counters()[0] - before) / size

        messages = sink.stats()["count"]
        assert messages >= alerts // gen.PER_GROUP, "every group is notified"
        return {"case": f"traffic, {alerts} new alerts on {size} nodes", "unit": "node", "n": size,
                "node_kb": node_bytes / 1000, "posted_kb": sum(map(len, requests)) / 1000, "messages": messages}


def large_traffic(binary: str, full: bool) -> Iterator[Row]:
    if not host.private_net:
        print("  skipped: traffic can be counted only in a private network")
        return

    for size in (3, 9):
        yield traffic(binary, size, sized(500, full))
