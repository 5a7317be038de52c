"""One scenario with one program: its namespace, the source of its alerts, and the receiver."""
import collections
import contextlib
import dataclasses
import itertools
import json
import math
import pathlib
import random
import subprocess
import threading
import time
import uuid
from collections.abc import Callable
from dataclasses import dataclass

from harness import HttpMock, Request, alert, parse_time, silence

from .installs import Chart, Install, Kustomize, Operator, Program
from .judge import (
    GROUP_INTERVAL,
    GROUP_WAIT,
    LATE,
    LOOKBACK,
    SILENCED,
    Faults,
    Message,
    expires,
    judge,
)
from .namespace import HUB, Namespace, Object
from .prometheus import Prometheus

SHORTEST, LONGEST = 50, 80  # How long an alert lasts.
# Prometheus posts an alert again after a minute. With its lookback, an alert that lasts this long gets that second post.
POSTED_AGAIN = 65
HOLD = 15 * 60  # How long Carillon may hold an expiry: docs/known-limits.md, "Delayed resolutions".


@dataclass(frozen=True)
class Setting:
    """What the runs of one batch share."""
    alertmanager: Program
    carillon_image: str
    amtool: pathlib.Path
    chart: str
    barrier: threading.Barrier
    batch: str = dataclasses.field(default_factory=lambda: uuid.uuid4().hex)  # It marks the results that ran side by side.


class Run:
    install: Install
    prometheus: Prometheus

    def __init__(self, name: str, program: Program, setting: Setting, out: pathlib.Path) -> None:
        self.program, self.setting = program, setting
        self.namespace = Namespace(f"{name}-{program.name[0]}", out)
        self.truth: dict[str, tuple[float, float]] = {}
        self.messages: list[Message] = []
        self.faults: Faults = collections.defaultdict(list)  # Those that the receiver's messages do not show.
        self.processes: list[subprocess.Popen] = []
        self._unanswered: set[str] = set()  # Posts that a frozen pod may still accept.
        self._ending = threading.Event()
        self._mocks: list[HttpMock] = []
        self._hook = self.serve(self._answer)

    def config(self, path: str = "/") -> Object:
        return {"route": {"receiver": "hook", "group_by": ["alertname", "group"], "group_wait": f"{GROUP_WAIT}s",
                          "group_interval": f"{GROUP_INTERVAL}s", "repeat_interval": "4h",
                          "routes": [{"matchers": ["alertname=Storm"], "receiver": "nobody"}]},
                "receivers": [{"name": "hook", "webhook_configs": [{"url": self._hook.url + path}]}, {"name": "nobody"}]}

    def kustomize(self, *changes: Callable[[Object], object]) -> Kustomize:
        return Kustomize(self.namespace, self.program, self.config(), changes)

    def chart(self, **values: object) -> Chart:
        return Chart(self.namespace, self.program, self.config(), self.setting.chart, values)

    def operator(self) -> Operator:
        return Operator(self.namespace, self.program, self.config())

    def start(self, install: Install) -> None:
        """Installs, and lets alerts come and go until `finish`. Returns after their first minute."""
        self.install = install
        install.deploy()
        self.prometheus = Prometheus(install, self._hook.address)
        answer = install.call(install.pods()[0], "/api/v2/silences", silence(f"id={SILENCED}", ends=7200), timeout=60)
        self.expect("the silence is created", answer.status == 200)
        time.sleep(2)
        for key in [SILENCED] + [f"standing{group}.{index}" for group in range(5) for index in range(4)]:
            self.truth[key] = time.time(), math.inf
        threading.Thread(target=self._stream, daemon=True).start()
        self.wait(60)

    def wait(self, seconds: float) -> None:
        time.sleep(seconds)
        self.install.look()

    def expect(self, what: str, holds: object) -> None:
        if not holds:
            raise RuntimeError(f"expected: {what}")
        self.namespace.note(what)

    def spawn(self, log: str, *command: str) -> subprocess.Popen:
        """A process that ends with the run at the latest."""
        with open(self.namespace.out / log, "a") as file:
            self.processes.append(subprocess.Popen(command, stdout=file, stderr=file))
        return self.processes[-1]

    def serve(self, answer: Callable[[Request], Object]) -> HttpMock:
        """A receiver that answers until the run ends."""
        self._mocks.append(HttpMock(answer, host=HUB))
        return self._mocks[-1]

    def together(self, what: str, action: Callable[[], object]) -> None:
        """Does something to the whole cluster, once for all runs of the batch."""
        if self.setting.barrier.wait(900) == 0:
            action()
        self.setting.barrier.wait(300)
        self.namespace.note(what)

    def _answer(self, request: Request) -> Object:
        if request.method == "GET":
            samples = (f'problem{{id="{key}",group="{key.split(".")[0]}"}} 1\n'
                       for key, (_, end) in list(self.truth.items()) if request.at < end and not expires(key))
            return {"body": "".join(samples), "headers": {"Content-Type": "text/plain; version=0.0.4"}}
        body = request.json
        alerts = {each["labels"]["id"]: each["status"] for each in body["alerts"] if "id" in each["labels"]}
        self.messages.append(Message(request.at, body["externalURL"], request.path, alerts))
        return {"delay": 0.3}

    def _stream(self) -> None:
        chance = random.Random(1)
        for number in itertools.count():
            self.truth[f"episode{number}"] = time.time(), time.time() + chance.uniform(SHORTEST, LONGEST)
            if number % 5 == 0:
                threading.Thread(target=self._post_expiring, args=(f"expiring{number}",), daemon=True).start()
            if self._ending.wait(2):
                return

    def _post_expiring(self, key: str) -> None:
        """It counts only if a pod accepts it."""
        span, posted = (time.time(), time.time() + SHORTEST), alert("Problem", id=key, group=key, starts=0, ends=SHORTEST)
        for pod in self.install.pods():
            try:
                if self.install.call(pod, "/api/v2/alerts", [posted], timeout=2).status == 200:
                    self.truth[key] = span
            except TimeoutError:
                self._unanswered.add(key)
            except OSError:
                pass

    def finish(self) -> None:
        """Ends the stream of alerts, and waits until everything is due.

        The last alerts go on until Prometheus has posted them again. Their first post may have found no pod, and the
        moment at which a scenario ends would otherwise decide how many of them are lost.
        """
        self._ending.set()
        self.namespace.note("no more new alerts")

        now = time.time()
        for key, (start, end) in list(self.truth.items()):
            if key.startswith("episode") and end > now:
                self.truth[key] = start, max(start + POSTED_AGAIN, now)
        self.wait(POSTED_AGAIN + LOOKBACK + GROUP_INTERVAL + LATE)

    def await_held(self) -> None:
        """Waits for expiries that Carillon may still send. An Alertmanager that has not sent them has forgotten them."""
        if self.install.program.name == "carillon":
            started = max(parse_time(pod["status"]["startTime"]).timestamp() for pod in self.install.pods())
            while "lost expiry" in self._judge() and time.time() < started + HOLD + 2 * (GROUP_INTERVAL + LATE):
                time.sleep(10)

    def _judge(self) -> Faults:
        unknown = self._unanswered - self.truth.keys()
        messages = [dataclasses.replace(each, alerts={key: status for key, status in each.alerts.items() if key not in unknown})
                    for each in self.messages]
        return judge(self.truth, messages, self.namespace.begun)

    def result(self) -> Object:
        faults = self.faults
        for kind, found in self._judge().items():
            faults[kind] += found
        for pod in self.install.pods():
            name = pod["metadata"]["name"]
            for status in pod["status"].get("containerStatuses", []):
                faults["restart"] += [f"{name}: {status['lastState']}"] * status["restartCount"]
            with contextlib.suppress(OSError):
                if not self.install.call(pod, "/api/v2/silences", timeout=60).json():
                    faults["lost silence"].append(name)
        (self.namespace.out / "faults.json").write_text(json.dumps(faults, indent=1))
        alarms, pauses = map(self.prometheus.query, ('ALERTS{alertname=~"Carillon.*"}', "max_over_time(alertmanager_cluster_gaps_total[1h])"))
        return {"alerts": len(self.truth), "faults": {kind: len(found) for kind, found in faults.items() if found},
                "alarms": sorted({"{alertname} ({alertstate})".format_map(row["metric"]) for row in alarms}),
                "pauses": sum(int(float(row["value"][1])) for row in pauses), "batch": self.setting.batch}

    def close(self) -> None:
        self._ending.set()
        for process in self.processes:
            process.kill()
            process.wait()
        (self.namespace.out / "received.json").write_text(json.dumps(list(map(dataclasses.asdict, self.messages))))
        self.namespace.close()
        for mock in self._mocks:
            mock.close()
