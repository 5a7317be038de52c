"""Three nodes with 256 MiB each, on which every minute's alerts replace those of the minute before."""

import json
import signal
import time
from collections.abc import Callable

from cgroup import limits
from harness import HttpMock
from lib import alert, check, stamp
from storm import MIB, memory, post

from cluster import joined

LIMIT_MIB = 256
ROUTES = 500
BATCHES = 50


class Churn:
    """`alerts` begin in each `period` of seconds. `annotations` gives those of a pod."""

    def __init__(
        self, alerts: int, annotations: Callable[[str], dict[str, str]], period: int
    ) -> None:
        self.alerts, self.annotations, self.period = alerts, annotations, period
        self.starts: dict[int, str] = {}
        self.notified: set[str] = set()
        self.sink = HttpMock(lambda request: self.notified.add(request.path) or {})

        teams = [f"t{team}" for team in range(ROUTES)]
        route = {
            "receiver": "t0",
            "group_by": ["alertname"],
            "group_wait": "10s",
            "group_interval": f"{period // 2}s",
            "routes": [{"matchers": [f"team={t}"], "receiver": t} for t in teams],
        }
        receivers = [
            {"name": team, "webhook_configs": [{"url": f"{self.sink.url}/{team}"}]}
            for team in teams
        ]
        config = json.dumps({"route": route, "receivers": receivers})
        wraps = dict(enumerate(limits(3, LIMIT_MIB * MIB)))
        self.nodes = joined([config] * 3, wraps=wraps)

    def pod(self, host: int, turn: int, starts: str, ends: str) -> dict:
        name = f"p-{turn}-{host}"
        labels = {"team": f"t{host % ROUTES}", "instance": f"host-{host}", "pod": name}
        rule = f"Churn{host // ROUTES % 2}"
        return alert(rule, self.annotations(name), starts=starts, ends=ends, **labels)

    def body(self, step: int) -> bytes:
        turn, batch = divmod(step, BATCHES)
        size = self.alerts // BATCHES
        hosts = range(batch * size, (batch + 1) * size)
        now = self.starts[step] = stamp(0)
        later = stamp(240)

        alerts = []
        if began := self.starts.get(step - BATCHES):
            alerts += [self.pod(host, turn - 1, began, now) for host in hosts]
        alerts += [self.pod(host, turn, now, later) for host in hosts]
        return json.dumps(alerts).encode()

    def run(self, seconds: int, stall: range = range(0)) -> None:
        """Posts to all nodes, and checks their peaks. The last node is stopped during the seconds of `stall`."""
        begin, step = time.time(), 0
        while (age := time.time() - begin) < seconds and self.alive():
            is_stalled = int(age) in stall
            self.nodes[2].proc.send_signal(
                signal.SIGSTOP if is_stalled else signal.SIGCONT
            )
            body = self.body(step)
            for node in self.nodes[:2] if is_stalled else self.nodes:
                post(node, body)

            step += 1
            time.sleep(max(0, begin + self.period * step / BATCHES - time.time()))

        peaks = [memory(node, "VmHWM") for node in self.nodes]
        check(self.alive(), "all nodes live")
        check(max(peaks) <= 0.9 * LIMIT_MIB, f"a tenth stays free: peaks {peaks} MiB")
        check(len(self.notified) == ROUTES, f"{len(self.notified)} teams are notified")

    def alive(self) -> bool:
        return all(node.running() for node in self.nodes)
