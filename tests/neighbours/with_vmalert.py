"""vmalert with VictoriaMetrics as the sender, before three nodes of which one is killed."""

import collections
import time

from harness import HttpMock, Request, free_port
from place import Place, one_receiver, until


def play(place: Place) -> None:
    seen: collections.Counter[tuple[str, str]] = collections.Counter()

    def count(request: Request) -> dict:
        seen[request.json["groupLabels"]["alertname"], request.json["status"]] += 1
        return {}

    hook, programs = HttpMock(count), place.servers / "debian/usr/bin"
    nodes = place.cluster(one_receiver("webhook", f"url: '{hook.url}/'"))
    metrics, own = free_port(), free_port()
    place.start(programs / "victoria-metrics", f"-httpListenAddr=127.0.0.1:{metrics}", "-storageDataPath=metrics", "-search.latencyOffset=0s", port=metrics)
    begin = int(time.time()) + 8
    rules = "".join(f"  - {{alert: A{number}, expr: 'vector(time()) > {begin + 2 * number} < {begin + 2 * number + 12}'}}\n" for number in range(10))
    path = place.write("rules.yml", f"groups:\n- name: g\n  interval: 2s\n  rules:\n{rules}")
    place.start(programs / "vmalert", f"-httpListenAddr=127.0.0.1:{own}", f"-datasource.url=http://127.0.0.1:{metrics}", f"-rule={path}",
                "-rule.evalDelay=0s", *(f"-notifier.url={node.url}" for node in nodes), port=own)
    until(lambda: len(seen) >= 4, 60)
    time.sleep(0.5)
    nodes[0].kill()
    until(lambda: len(seen) == 20, 90)
    time.sleep(5)
    place.check(len(seen) == 20 and set(seen.values()) == {1}, f"10 alerts fire and end: {seen.total()} notifications, {len(seen)} different")
