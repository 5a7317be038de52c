"""Plays lives on Alertmanager alone and writes down what it was told and what it sent, for a model of Alertmanager to be
checked against. Times are milliseconds since the life's beginning, as measured. README.md has the format."""
import asyncio
import gzip
import itertools
import json
import signal
import sys

from harness import parse_time

from . import apart, play
from . import life as lives

# A replay has no delays, so a recording may have fewer (seconds) than a life that is only compared.
LAG_MAX = 0.1
OPEN_END = 10_000_000
# By key in the recording: Alertmanager's flag, and its default in milliseconds.
FLAGS = {
    "gc_interval": ("--alerts.gc-interval", 30 * 60_000),
    "retention": ("--data.retention", 120 * 3_600_000),
    "maintenance_interval": ("--data.maintenance-interval", 15 * 60_000),
}


def ms(seconds):
    return round(seconds * 1000)


def flag_values(flags):
    given = dict(flag.split("=") for flag in flags)

    def duration(text):
        return int(text.removesuffix("ms")) if text.endswith("ms") else ms(int(text.removesuffix("s")))

    return {key: duration(given[flag]) if flag in given else default for key, (flag, default) in FLAGS.items()}


def interval_spans(boundary, length):
    """The time intervals of `play.rendered`: the minute before the boundary, and the minute after it."""
    first, last = boundary - 60_000, boundary + 60_000
    return {"before": [first if first > 0 else -OPEN_END, boundary], "after": [boundary, last if last < length else OPEN_END]}


def spelled_out(config, spans):
    """The configuration with all keys in every route. Time intervals are not inherited."""
    def route(node, above):
        whole = above | node
        return {
            "receiver": whole["receiver"],
            "matchers": node.get("matchers", []),
            "continue": node.get("continue", False),
            "group_by": whole["group_by"],
            "group_wait": ms(whole["wait"]),
            "group_interval": ms(whole["interval"]),
            "repeat_interval": ms(whole["repeat"]),
            "mute": [spans[name] for name in node.get("mute", [])],
            "active": [spans[name] for name in node["active"]] if "active" in node else None,
            "routes": [route(child, whole) for child in node["routes"]],
        }

    return {"resolve_timeout": ms(config["resolve_timeout"]), "route": route(config["route"], {}),
            "receivers": config["receivers"], "inhibit": config["inhibit"]}


class NotingHttp(play.Http):
    """Tells the recording of each call that may change something."""

    def __init__(self, port, recording):
        super().__init__(port)
        self.recording = recording

    async def call(self, method, path, body=None, limit=10):
        made = self.recording.now()
        answer = await super().call(method, path, body, limit)
        if method != "GET":
            await self.recording.note_call(made, method, path, body, *answer)
        return answer


class NotingServer(play.Server):
    def __init__(self, recording, *arguments):
        super().__init__(*arguments)
        self.recording, self.http = recording, NotingHttp(self.port, recording)

    async def start(self):
        await super().start()
        # The life begins when the first start is over.
        self.recording.note(self.recording.now() if self.recording.steps else 0, "start", config=self.recording.config)

    async def stop(self, how=signal.SIGTERM):
        self.recording.note(self.recording.now(), "stop" if how == signal.SIGTERM else "kill")
        return await super().stop(how)


class Recording(play.Play):
    """A call is noted at the time it was made, so that it comes before the notifications that it causes."""

    def __init__(self, *arguments):
        super().__init__(*arguments)
        self.steps = []

    def make_server(self, *arguments):
        return NotingServer(self, *arguments)

    def note(self, at, what, **details):
        self.steps.append({"at": ms(at), "do": what, **details})

    def moment(self, text):
        return None if text is None else ms(parse_time(text).timestamp() - self.begin)

    async def note_call(self, made, method, path, body, status, text):
        self.lag = max(self.lag, self.now() - made)
        if status == 0:
            raise play.Broken(f"{method} {path} had no answer, so its effect is not known: {text}")
        if path == "/api/v2/alerts":
            self.note_post(made, body, status, text)
        elif status != 200:
            return
        elif path == "/-/reload":
            self.note(made, "reload", config=self.config)
        elif method == "DELETE":
            await self.note_silence(made, path, is_expiry=True)
        else:
            await self.note_silence(made, "/api/v2/silence/" + json.loads(text)["silenceID"], is_expiry=False)

    def note_post(self, made, body, status, text):
        alerts = [{"alert": self.life["alerts"].index(alert["labels"]), "starts_at": self.moment(alert.get("startsAt")),
                   "ends_at": self.moment(alert.get("endsAt"))} for alert in body]
        valid = [alert for alert in alerts if None in (alert["starts_at"], alert["ends_at"]) or alert["starts_at"] <= alert["ends_at"]]
        if status != (200 if valid == alerts else 400):
            raise play.Broken(f"it is not known which alerts were taken: {status} {text}")
        if valid:
            self.note(made, "post", alerts=valid)

    async def note_silence(self, made, path, is_expiry):
        """Reads the silence back, because Alertmanager moves a start that lies in the past."""
        status, text = await self.servers[0].http.call("GET", path)
        if status != 200:
            raise play.Broken(f"GET {path}: {status} {text}")
        silence, at = json.loads(text), ms(made)
        starts, ends = self.moment(silence["startsAt"]), self.moment(silence["endsAt"])
        # It had ended already. The API's times are cut to milliseconds.
        if is_expiry and ends < at - 1:
            return
        if starts <= ms(self.now()):
            starts = min(starts, at)
        signs = {(True, False): "=", (False, False): "!=", (True, True): "=~", (False, True): "!~"}
        matchers = [[item["name"], signs[item["isEqual"], item["isRegex"]], item["value"]] for item in silence["matchers"]]
        self.note(made, "silence", id=silence["comment"], matchers=matchers, starts_at=starts, ends_at=at if is_expiry else ends)

    def request(self, event):
        def numbers(status):
            return sorted(self.life["alerts"].index(alert["labels"]) for alert in event["message"]["alerts"] if alert["status"] == status)

        return {"at": ms(event["at"]), "receiver": event["receiver"], "index": event["index"], "accepted": event["how"] in (None, "slow"),
                "firing": numbers("firing"), "resolved": numbers("resolved")}

    def record(self):
        if self.lag > LAG_MAX:
            raise play.Broken(f"the machine was held up for {ms(self.lag)} ms")
        life, length = self.life, ms(self.end)
        spans = {} if self.boundary is None else interval_spans(ms(self.boundary - self.begin), length)
        steps = [step | {"config": spelled_out(step["config"], spans)} if "config" in step else step
                 for step in sorted(self.steps, key=lambda step: step["at"]) if step["at"] < length]
        troubles = [{"receiver": step["receiver"], "index": step["index"], "from": ms(step["at"]), "until": ms(step["until"]),
                     "how": step["how"], "takes": ms(step["takes"]) if step["how"] == "slow" else 0}
                    for step in life["steps"] if step["do"] == "trouble"]
        requests = [self.request(event) for event in self.notified[0] if ms(event["at"]) < length]
        return {"seed": life["seed"], "length": length, **flag_values(life["flags"]), "alerts": life["alerts"],
                "steps": steps, "troubles": troubles, "requests": requests}


def write(path, recorded):
    lines = [json.dumps(life, separators=(",", ":")) + "\n" for life in sorted(recorded, key=lambda life: life["seed"])]
    with open(path, "wb") as file, gzip.GzipFile(filename="", mode="wb", fileobj=file, mtime=0) as packed:
        packed.write("".join(lines).encode())


async def record(stage, options):
    """Writes `options.seeds` lives to `options.record`, in the order of their seeds."""
    seeds, recorded, left_out = itertools.count(options.first), [], []
    places = iter(range(options.seeds))
    make = apart.make if options.apart else lives.make

    async def worker(number):
        # Not all programs start in the same moment.
        await asyncio.sleep(number * 30 / options.jobs)
        for _ in places:
            for seed in seeds:
                try:
                    recorded.append(await play.play(str(seed), make(seed), options.programs[:1], stage.receiver, stage.root,
                                                    options.logs, Recording))
                    break
                except play.Broken as error:
                    left_out.append(seed)
                    print(f"seed {seed} is left out: {error}", file=sys.stderr, flush=True)
                    if len(left_out) > 20 + 3 * len(recorded):
                        raise

    await asyncio.gather(*(worker(number) for number in range(min(options.jobs, options.seeds))))
    write(options.record, recorded)
    print(f"{len(recorded)} lives are in {options.record}, {len(left_out)} were left out")
