"""A few minutes of the ordinary hour (tests/ordinary), for one node and for three at the same time."""
import contextlib
import json
import time

from harness import alert, rfc3339
from ordinary import script

from .host import Sink, written_bytes
from .server import Server, cluster

# The minute of the script at which this begins. The first minute, in which all alerts are new, is not measured.
FIRST = 12
# Prometheus evaluates every 30 s, and posts an unchanged alert at every second evaluation.
EVALUATION = 30


def posted(name, minute, replica, zero):
    """What one Prometheus posts for a rule. It repeats an end for 15 minutes. `zero` is the time of the script's start."""
    more = {"ends": 240, "url": f"http://prometheus-{replica}:9090/graph?g0.expr=problem%7Bkind%3D%22{name}%22%7D&g0.tab=1"}
    if name == "Watchdog":
        return [alert(name, starts=rfc3339(zero + replica), severity="none", **more)]
    return [alert(name, {"summary": f"{host} is at {min(minute, off):.2f}"}, namespace=space, instance=host, severity=level,
                  starts=rfc3339(zero + on * 60 + replica), **more | ({"ends": rfc3339(zero + off * 60 + replica)} if off <= minute else {}))
            for kind, space, host, level, on, off in script.episodes() if kind == name and on <= minute < off + 15]


def play(nodes, zero, first, minutes):
    rules = [(name, replica) for replica in (0, 1) for name in (*script.FOR, "Watchdog")]
    for step in range(minutes * len(rules)):
        minute = first + step / len(rules)
        time.sleep(max(0, zero + minute * 60 - time.time()))
        name, replica = rules[step % len(rules)]
        alerts = posted(name, minute, replica, zero)
        for node in nodes:
            if alerts:
                assert node.post("/api/v2/alerts", json.dumps(alerts)).status == 200
            if step % (len(rules) * EVALUATION // 120) == 0:
                node.get("/metrics", headers={"Accept-Encoding": "gzip"})


def used(node):
    return node.metric("alertmanager_store_commits_total"), node.cpu(), written_bytes(node.pid)


def ordinary(binary, full):
    minutes = 10 if full else 3
    with Sink() as sink, contextlib.ExitStack() as stack:
        config = json.dumps(script.configuration(f"http://127.0.0.1:{sink.port}/", changed=True))
        sites = {"three nodes": cluster(binary, config, 3, ["--cluster.settle-timeout=5s"]), "one node": [Server(binary, config, cluster=True)]}
        nodes = [node for site in sites.values() for node in site]
        for node in nodes:
            stack.callback(node.end)
            node.wait_ready()
        zero = time.time() - FIRST * 60
        play(nodes, zero, FIRST, 1)
        before = {node: used(node) for node in nodes}
        play(nodes, zero, FIRST + 1, minutes)
        for name, site in sites.items():
            spent = [[now - then for now, then in zip(used(node), before[node], strict=True)] for node in site]
            syncs, cpu, written = (sum(column) / len(site) / minutes for column in zip(*spent, strict=True))
            yield {"case": f"ordinary load, {name}", "unit": "node-minute", "n": minutes * len(site), "cpu_us": cpu * 1e6,
                   "rss_mib": max(node.rss() for node in site), "peak_mib": max(node.peak() for node in site),
                   "written_kib": written / 1024, "syncs": syncs}
