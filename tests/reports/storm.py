"""Three nodes with 256 MiB each, and a storm of ten times the alerts that fit."""

import collections
import json
import os
import threading
import time
from pathlib import Path

from cgroup import limits
from harness import HttpMock, parse_time
from lib import Hook, alert, check, done, silence, stamp, wait_for

from cluster import joined

MIB = 1 << 20
BATCH = 500
ALERTS_MIN = 300_000
STORM_SECONDS_MAX = 90
LIFE = 45
GROUP_WAIT = 1
RECOVERY_SECONDS = 45
# Each alert gets another part, so that no two have the same text.
TEXT = os.urandom(MIB).hex().encode()
ALERT = b'{"labels":{"alertname":"Storm%d","number":"%d"},%b"endsAt":"%b"}'


def memory(node, field):
    """VmRSS or VmHWM in MiB; 0 if the process is gone."""
    if not node.running():
        return 0
    lines = Path(f"/proc/{node.proc.pid}/status").read_text().splitlines()
    sizes = [line.split()[1] for line in lines if line.startswith(field)]
    return sum(map(int, sizes)) >> 10


def disk(node):
    return Path(node.storage, "carillon.redb").stat().st_blocks * 512 // MIB


def post(node, body):
    """(status, text); the status is 0 without an answer."""
    try:
        answer = node.post("/api/v2/alerts", body)
    except OSError as error:
        return 0, repr(error)
    return answer.status, answer.text


class Storm:
    """`to`: how many of the nodes get the posts. `tiny`: no annotations, and a group for each alert."""

    def __init__(self, to=1, names=1, tiny=False):
        self.names, self.tiny = names, tiny
        wraps = dict(enumerate(limits(3, 256 * MIB)))
        self.sink, self.pager = HttpMock(), Hook()
        config = f"""
route:
  receiver: sink
  group_by: ['{"..." if tiny else "alertname"}']
  group_wait: {GROUP_WAIT}s
  group_interval: 5s
  routes: [{{matchers: [severity=critical], receiver: pager}}]
receivers:
- {{name: sink, webhook_configs: [{{url: '{self.sink.url}/', send_resolved: true}}]}}
- {{name: pager, webhook_configs: [{{url: '{self.pager.url}/'}}]}}
"""
        self.nodes = joined([config] * 3, wraps=wraps)
        self.targets = self.nodes[:to]
        for node in self.targets:
            node.send(alert("Known", ends=600))
        time.sleep(GROUP_WAIT + 1)
        self.before = [(memory(node, "VmRSS"), disk(node)) for node in self.nodes]
        self.posted, self.fitted, self.refusal = 0, None, ""
        self.answers = collections.Counter()
        self.unexplained = []
        self.disk_peaks = [0] * 3
        self.over = threading.Event()
        self.poster = threading.Thread(target=self.pour, daemon=True)

    def body(self, first, count=BATCH):
        end = stamp(LIFE).encode()
        alerts = (
            ALERT % (number % self.names, number, self.annotations(number), end)
            for number in range(first, first + count)
        )
        return b"[" + b",".join(alerts) + b"]"

    def annotations(self, number):
        at = number % MIB
        if self.tiny:
            return b""
        return b'"annotations":{"text":"%b"},' % TEXT[at : at + 2000]

    def alive(self):
        return all(node.running() for node in self.nodes)

    def enough(self):
        return self.posted >= max(ALERTS_MIN, 10 * (self.fitted or self.posted))

    def pour(self):
        end = time.time() + STORM_SECONDS_MAX
        while self.alive() and time.time() < end:
            if self.over.is_set() and self.enough():
                return
            body = self.body(self.posted)
            for node in self.targets:
                self.note(*post(node, body))
            self.posted += BATCH
            if self.enough():
                time.sleep(0.05)

    def note(self, status, text):
        self.answers[status] += 1
        if status == 429 and "--alerts.max-memory" in text:
            if self.fitted is None:
                self.fitted, self.refusal = self.posted, text.strip()
        elif status != 200:
            self.unexplained.append((status, text[:200]))

    def rage(self):
        """The storm, and what must work in it. Ends the script if a node dies."""
        begin = time.time()
        self.poster.start()
        wait_for(
            lambda: self.fitted is not None or not self.poster.is_alive(),
            STORM_SECONDS_MAX,
        )
        if check(self.refusal, f"refused after {self.fitted} alerts: {self.refusal!r}"):
            try:
                self.pages("DatabaseDown", self.targets)
                self.refreshes()
                self.silences()
            except (OSError, AssertionError) as error:
                check(False, f"the API answers during the storm: {error!r}")
        self.over.set()
        self.poster.join()
        check(
            self.enough(),
            f"ten times what fits: {self.posted} alerts in {time.time() - begin:.0f} s",
        )
        check(
            not self.unexplained,
            f"each post is taken, or gets 429 with the flag: {dict(self.answers)} {self.unexplained[:1]}",
        )
        self.outlived("the storm")
        refused = [
            node.metric("alertmanager_alerts_refused_total", 0) for node in self.targets
        ]
        check(all(refused), f"refusals are counted: {refused}")

    def outlived(self, what):
        codes = [node.proc.poll() for node in self.nodes]
        peaks = [memory(node, "VmHWM") for node in self.nodes]
        text = f"all outlive {what}: exit codes {codes}, peaks {peaks} MiB"
        if not check(codes == [None] * 3, text):
            done()

    def pages(self, name, nodes, limit=GROUP_WAIT + 5):
        def times():
            return [r["at"] for r in list(self.pager.requests) if name in r["body"]]

        begin = time.time()
        critical = [alert(name, ends=600, severity="critical")]
        statuses = [post(node, critical)[0] for node in nodes]
        took = times()[0] - begin if wait_for(times, limit + 10) else float("inf")
        check(
            set(statuses) == {200} and took <= limit,
            f"the critical alert {name} gets {statuses} and is notified after {took:.1f} s",
        )

    def refreshes(self):
        node = self.targets[0]
        self.refresh(node, alert("Known", ends=1200), "alertname=Known")
        # An alert of the storm may have given way; then it is not known any more.
        if node.alerts(filter="number=0"):
            self.refresh(node, json.loads(self.body(0, 1))[0], "number=0", True)

    def refresh(self, node, known, matcher, may_give_way=False):
        status, _ = post(node, [known])
        ends = [parse_time(found["endsAt"]) for found in node.alerts(filter=matcher)]
        if ends or not may_give_way:
            check(
                status == 200 and ends == [parse_time(known["endsAt"])],
                f"a refresh of {matcher} gets {status} and moves its end",
            )

    def silences(self):
        def silenced():
            found = node.alerts(filter="alertname=Known")
            return [one["status"]["silencedBy"] for one in found] == [[created]]

        node = self.targets[0]
        created = node.add_silence(silence("alertname=Known"))
        check(wait_for(silenced, 5), "a new silence takes effect")

    def remains(self, number):
        """(whether the node is back where it was, in words)"""
        node, (memory_before, disk_before) = self.nodes[number], self.before[number]
        metrics = node.metrics()
        held = metrics.value("alertmanager_alerts_memory_bytes", float("inf"))
        budget = metrics.value("alertmanager_alerts_memory_limit_bytes", 0)
        resident, allocated = memory(node, "VmRSS"), disk(node)
        return (
            held < budget / 20
            and resident <= memory_before + 40
            and allocated <= disk_before + 16
        ), (
            f"n{number}: alerts take {held / MIB:.1f} of {budget / MIB:.0f} MiB; "
            f"memory {memory_before} before, {memory(node, 'VmHWM')} at the peak, {resident} after; "
            f"disk {disk_before} before, {self.disk_peaks[number]} at the peak, {allocated} after"
        )

    def recovers(self):
        begin = time.time()
        while self.alive() and time.time() < begin + LIFE + RECOVERY_SECONDS:
            self.disk_peaks = list(map(max, self.disk_peaks, map(disk, self.nodes)))
            try:
                if all(self.remains(number)[0] for number in range(3)):
                    break
            except OSError:
                pass
            time.sleep(1)
        self.outlived(f"the {time.time() - begin:.0f} s after it")
        for number in range(3):
            check(*self.remains(number))
