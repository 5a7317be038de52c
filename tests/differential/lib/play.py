"""Plays a life on two programs at the same time: two servers, one webhook receiver for both, the same posts."""
import asyncio
import json
import os
import shutil
import signal
import time

import harness
from harness import rfc3339

from . import life as lives

READY_LIMIT = 20
STOP_LIMIT = 30


class Http:
    """Calls to one server over connections that are kept."""

    def __init__(self, port):
        self.port, self.idle = port, []

    async def call(self, method, path, body=None, limit=10):
        """(status, text); (0, reason) if there was no answer."""
        while True:
            kept = self.idle.pop() if self.idle else None
            try:
                streams = kept or await asyncio.open_connection("127.0.0.1", self.port)
            except OSError as error:
                return 0, repr(error)
            try:
                return await asyncio.wait_for(self._call(streams, method, path, body), limit)
            except (OSError, asyncio.IncompleteReadError, asyncio.TimeoutError, ValueError) as error:
                streams[1].close()
                # A server may close a connection that was idle.
                if not kept or isinstance(error, asyncio.TimeoutError):
                    return 0, repr(error)

    async def _call(self, streams, method, path, body):
        reader, writer = streams
        data = b"" if body is None else json.dumps(body).encode()
        writer.write(f"{method} {path} HTTP/1.1\r\nHost: 127.0.0.1:{self.port}\r\nContent-Type: application/json\r\n"
                     f"Content-Length: {len(data)}\r\n\r\n".encode() + data)
        head = (await reader.readuntil(b"\r\n\r\n")).decode("latin-1")
        text = await read_body(reader, head, head.startswith("HTTP/1.1 204"))
        self.idle.append(streams)
        return int(head.split(" ", 2)[1]), text.decode(errors="replace")

    def close(self):
        for _, writer in self.idle:
            writer.close()
        self.idle.clear()


async def read_body(reader, head, empty=False):
    headers = dict(line.lower().split(": ", 1) for line in head.split("\r\n")[1:] if ": " in line)
    if "chunked" in headers.get("transfer-encoding", ""):
        parts = []
        while size := int(await reader.readline(), 16):
            parts.append(await reader.readexactly(size))
            await reader.readline()
        await reader.readline()
        return b"".join(parts)
    return b"" if empty else await reader.readexactly(int(headers.get("content-length", 0)))


class Receiver:
    """Takes the webhooks of all lives. The path says whose: /life/side/receiver/index."""

    def __init__(self):
        self.lives = {}

    async def start(self):
        self.server = await asyncio.start_server(self.serve, "127.0.0.1", 0, backlog=1000)
        self.port = self.server.sockets[0].getsockname()[1]

    async def serve(self, reader, writer):
        try:
            while True:
                head = (await reader.readuntil(b"\r\n\r\n")).decode("latin-1")
                body = await read_body(reader, head)
                _, life, side, receiver, index = head.split(" ", 2)[1].split("/")
                answer = await self.lives[life].received(int(side), receiver, int(index), json.loads(body)) if life in self.lives else 200
                if answer is None:
                    return
                later = "Retry-After: 8\r\n" if answer == 503 else ""
                writer.write(f"HTTP/1.1 {answer} x\r\n{later}Content-Length: 0\r\n\r\n".encode())
        except (OSError, asyncio.IncompleteReadError, ValueError):
            pass
        finally:
            writer.close()


PORTS = []


class Server(harness.Server):
    def __init__(self, binary, directory, flags, config):
        super().__init__(binary, directory, json.dumps(config, indent=1), flags, port=PORTS.pop() if PORTS else None)
        self.http = Http(self.port)

    async def start(self):
        self.spawn()
        end = time.monotonic() + READY_LIMIT
        while time.monotonic() < end:
            await asyncio.sleep(0.02)
            if not self.running():
                raise Broken(f"{self.binary} ended at the start: {self.log()[-600:]}")
            if (await self.http.call("GET", "/-/ready", limit=2))[0] == 200:
                return
        raise Broken(f"{self.binary} is not ready")

    async def stop(self, how=signal.SIGTERM):
        """Returns the seconds it took."""
        self.http.close()
        if not self.running():
            return 0
        begin = time.monotonic()
        self.send_signal(how)
        while self.running():
            if time.monotonic() - begin > STOP_LIMIT:
                self.kill()
            await asyncio.sleep(0.01)
        self.wait_exit()
        return time.monotonic() - begin


class Broken(Exception):
    """The life could not be played; says nothing about notifications."""


def matcher_text(matcher):
    name, sign, value = matcher
    return f'{name}{sign}"{value}"'


def rendered(config, url, boundary):
    """Alertmanager's configuration (JSON is YAML)."""
    def duration(seconds):
        return f"{round(seconds * 1000)}ms"

    def route(node):
        made = {"receiver": node["receiver"], "routes": [route(child) for child in node["routes"]]}
        if "matchers" in node:
            made |= {"matchers": [matcher_text(matcher) for matcher in node["matchers"]], "continue": node.get("continue", False)}
        if "group_by" in node:
            made["group_by"] = node["group_by"]
        for ours, theirs in {"wait": "group_wait", "interval": "group_interval", "repeat": "repeat_interval"}.items():
            if ours in node:
                made[theirs] = duration(node[ours])
        for ours in ("mute", "active"):
            if ours in node:
                made[f"{ours}_time_intervals"] = node[ours]
        return made

    receivers = [{"name": name, "webhook_configs": [{"url": f"{url}/{name}/{index}", **integration} for index, integration in enumerate(integrations)]}
                 for name, integrations in config["receivers"].items()]
    made = {"global": {"resolve_timeout": duration(config["resolve_timeout"])}, "route": route(config["route"]), "receivers": receivers}
    if config["inhibit"]:
        made["inhibit_rules"] = [{"source_matchers": [matcher_text(matcher) for matcher in rule["source"]],
                                  "target_matchers": [matcher_text(matcher) for matcher in rule["target"]], "equal": rule["equal"]}
                                 for rule in config["inhibit"]]
    if boundary is not None:
        minute = round(boundary / 60) % 1440
        text = lambda minutes: f"{minutes // 60:02d}:{minutes % 60:02d}"
        made["time_intervals"] = [
            {"name": "before", "time_intervals": [{"times": [{"start_time": text((minute or 1440) - 1), "end_time": text(minute or 1440)}]}]},
            {"name": "after", "time_intervals": [{"times": [{"start_time": text(minute), "end_time": text(minute + 1)}]}]}]
    return made


class Play:
    """One life under way. What happened is in `notified` (by side), `said` (of alerts), `mutes`, `configs`, `odd`."""

    def __init__(self, name, life, binaries, receiver, root):
        self.name, self.life, self.binaries, self.receiver = name, life, binaries, receiver
        self.directory = os.path.join(root, f"life-{name}")
        self.notified = [[], []]
        self.said, self.silences, self.configs, self.odd, self.downs = [], {}, [], [], []
        self.open_calls = 0
        self.up, self.reached = asyncio.Event(), asyncio.Event()
        self.operator = asyncio.Lock()
        self.begin = time.time()
        self.lag = 0.0

    def now(self):
        return time.time() - self.begin

    def make_server(self, *arguments):
        return Server(*arguments)

    async def run(self):
        life = self.life
        self.end = life["busy"] + life["calm"]
        self.boundary = None
        os.makedirs(self.directory)
        if life["boundary"] is not None:
            wait = (60 - life["boundary"] - 0.5 - time.time()) % 60
            await asyncio.sleep(wait)
        self.receiver.lives[self.name] = self
        self.config = life["config"]
        if life["boundary"] is not None:
            self.boundary = round((time.time() + life["boundary"]) / 60) * 60
        url = f"http://127.0.0.1:{self.receiver.port}/{self.name}"
        self.url = url
        self.servers = []
        tasks = []
        try:
            self.servers += [self.make_server(binary, f"{self.directory}/{side}", life["flags"], rendered(self.config, f"{url}/{side}", self.boundary))
                             for side, binary in enumerate(self.binaries)]
            await asyncio.gather(*(server.start() for server in self.servers))
            self.begin = time.time()
            self.configs.append((0.0, self.config))
            self.up.set()
            tasks = [asyncio.create_task(self.sender(number)) for number in range(len(life["senders"]))]
            tasks += [asyncio.create_task(self.step(step)) for step in life["steps"] if step["do"] not in ("fire", "note", "die", "trouble")]
            tasks.append(asyncio.create_task(self.watch_lag()))
            while self.now() < self.end:
                await asyncio.sleep(min(0.5, max(0.01, self.end - self.now())))
                for task in tasks:
                    if task.done() and task.exception():
                        raise task.exception()
            self.views = [await self.view(server) for server in self.servers]
        finally:
            for task in tasks:
                task.cancel()
            await asyncio.gather(*tasks, return_exceptions=True)
            del self.receiver.lives[self.name]
            await asyncio.gather(*(server.stop(signal.SIGKILL) for server in self.servers))
            PORTS.extend(server.port for server in self.servers)

    async def watch_lag(self):
        while True:
            before = time.monotonic()
            await asyncio.sleep(0.1)
            self.lag = max(self.lag, time.monotonic() - before - 0.1)

    async def view(self, server):
        answers = [await server.http.call("GET", path) for path in ("/api/v2/alerts", "/api/v2/alerts/groups", "/api/v2/silences")]
        return [json.loads(text) if status == 200 else None for status, text in answers]

    async def both(self, method, path, bodies):
        self.open_calls += 1
        answers = await asyncio.gather(*(server.http.call(method, path, body) for server, body in zip(self.servers, bodies)))
        self.open_calls -= 1
        return answers

    # Senders

    async def post(self, alerts, said):
        """One post to both. `said`: (alert, sender, until when it fires or None) for each. What is posted while they are down is lost."""
        if not self.up.is_set():
            return
        begin = self.now()
        answers = await self.both("POST", "/api/v2/alerts", [alerts, alerts])
        if {status for status, _ in answers} != {200}:
            self.odd.append((begin, "post", [answer for answer in answers]))
        end = self.now()
        for (number, sender, until), alert in zip(said, alerts):
            self.said.append((begin, end, number, sender, until, alert["annotations"]["text"]))

    def text(self, number, at):
        notes = [step["text"] for step in self.life["steps"] if step["do"] == "note" and step["alert"] == number and step["at"] <= at]
        return notes[-1] if notes else "n"

    def alert(self, number, sender, starts, ends, text):
        made = {"labels": self.life["alerts"][number], "annotations": {"text": text},
                "generatorURL": f"http://prometheus-{sender}/graph"}
        if starts is not None:
            made["startsAt"] = rfc3339(self.begin + starts)
        if ends is not None:
            made["endsAt"] = rfc3339(self.begin + ends)
        return made

    async def sender(self, number):
        """As Prometheus does: an evaluation at fixed times; what changed is sent at once, the rest when it is due again."""
        settings = self.life["senders"][number]
        mine = [step for step in self.life["steps"] if step["do"] in ("fire", "die") and step["sender"] == number]
        fires = [step for step in mine if step["do"] == "fire"]
        deaths = [step for step in mine if step["do"] == "die"]
        life = 4 * max(settings["every"], settings["resend"])
        known, tick = {}, settings["phase"]
        while True:
            await asyncio.sleep(max(0, tick - self.now()))
            now, tick = tick, tick + settings["every"]
            if any(step["at"] <= now < step["until"] for step in deaths):
                known.clear()
                continue
            due, said = [], []
            active = {step["alert"] for step in fires if step["at"] <= now and (step["until"] is None or now < step["until"])}
            for alert in range(len(self.life["alerts"])):
                record = known.get(alert)
                if alert in active and (record is None or record["over"] is not None):
                    record = known[alert] = {"since": now, "over": None, "sent": None}
                elif alert not in active and record and record["over"] is None:
                    record["over"] = now
                if record is None:
                    continue
                sent, over = record["sent"], record["over"]
                if over is None:
                    record["text"] = self.text(alert, now)
                if sent is None or (over is not None and over > sent) or sent + settings["resend"] < now + 0.001:
                    record["sent"] = now
                    # Its clock may be wrong.
                    ends = (over if over is not None else now + life) + settings.get("skew", 0)
                    due.append(self.alert(alert, number, record["since"] + settings.get("skew", 0), ends, record["text"]))
                    said.append((alert, number, None if over is not None and ends <= now else ends))
            if due:
                await self.post(due, said)

    # Steps

    async def step(self, step):
        await asyncio.sleep(max(0, step["at"] - self.now()))
        await getattr(self, "do_" + step["do"])(step)

    async def do_post(self, step):
        await self.up.wait()
        now, ends = self.now(), step["ends"]
        starts = None if step["starts"] is None else now + step["starts"]
        until = now + self.config["resolve_timeout"] if ends is None else now + ends if ends > 0 else None
        if ends is not None and starts is not None and ends < step["starts"]:
            starts = now + ends
        await self.post([self.alert(step["alert"], "hand", starts, None if ends is None else now + ends, self.text(step["alert"], now))], [(step["alert"], "hand", until)])

    async def silence(self, step, bodies):
        begin = self.now()
        answers = await self.both("POST", "/api/v2/silences", bodies)
        ids = [json.loads(text).get("silenceID") if status == 200 else None for status, text in answers]
        if len({status for status, _ in answers}) > 1 or ids[0] is None:
            self.odd.append((begin, "silence", answers))
        return begin, self.now(), ids

    async def do_silence(self, step):
        await self.up.wait()
        begin = time.time()
        starts, ends = begin + step["starts"], begin + step["starts"] + step["length"]
        body = {"matchers": [{"name": name, "value": value, "isRegex": "~" in sign, "isEqual": sign[0] == "="} for name, sign, value in step["matchers"]],
                "startsAt": rfc3339(starts), "endsAt": rfc3339(ends), "createdBy": "x", "comment": step["name"]}
        first, last, ids = await self.silence(step, [body, body])
        if None not in ids:
            self.silences[step["name"]] = {"ids": ids, "spans": [[max(first, starts - self.begin), max(last, starts - self.begin), ends - self.begin, step["matchers"]]]}

    async def do_edit(self, step):
        await self.up.wait()
        silence = self.silences.get(step["name"])
        if silence is None:
            return
        answers = await asyncio.gather(*(server.http.call("GET", "/api/v2/silence/" + name) for server, name in zip(self.servers, silence["ids"])))
        bodies = [json.loads(text) for status, text in answers if status == 200]
        if len(bodies) < len(self.servers):
            if len(bodies) == 1:
                self.odd.append((self.now(), "read silence", answers))
            return
        ends = time.time() + step["length"]
        for body in bodies:
            body["endsAt"] = rfc3339(ends)
            if step["matchers"]:
                body["matchers"] = [{"name": name, "value": value, "isRegex": "~" in sign, "isEqual": sign[0] == "="} for name, sign, value in step["matchers"]]
            for key in ("status", "updatedAt"):
                body.pop(key, None)
        first, last, ids = await self.silence(step, bodies)
        if None in ids:
            return
        span = silence["spans"][-1]
        matchers = step["matchers"] or span[3]
        # What the old one said ends with the edit.
        silence["ids"], began = ids, span[0]
        span[2] = min(span[2], first)
        silence["spans"].append([max(first, began), max(last, began), ends - self.begin, matchers])

    async def do_expire(self, step):
        await self.up.wait()
        silence = self.silences.get(step["name"])
        if silence is None:
            return
        begin = self.now()
        answers = await asyncio.gather(*(server.http.call("DELETE", "/api/v2/silence/" + name) for server, name in zip(self.servers, silence["ids"])))
        if len({status for status, _ in answers}) > 1:
            self.odd.append((begin, "expire", answers))
        span = silence["spans"][-1]
        span[2] = min(span[2], begin)

    async def do_reload(self, step):
        async with self.operator:
            self.write(step["changes"])
            begin = self.now()
            answers = await self.both("POST", "/-/reload", [None, None])
            if {status for status, _ in answers} != {200}:
                raise Broken(f"reload: {answers}")
            self.configs.append((begin, self.config))

    def write(self, changes):
        self.config = lives.changed(self.config, changes)
        for side, server in enumerate(self.servers):
            server.write_config(json.dumps(rendered(self.config, f"{self.url}/{side}", self.boundary), indent=1))

    async def do_restart(self, step):
        async with self.operator:
            begin = self.now()
            self.up.clear()
            # Posts that are under way are answered first.
            await asyncio.sleep(0.05)
            while self.open_calls:
                await asyncio.sleep(0.01)
            how = signal.SIGTERM if step["how"] == "TERM" else signal.SIGKILL
            took = await asyncio.gather(*(server.stop(how) for server in self.servers))
            if step.get("changes"):
                self.write(step["changes"])
            await asyncio.sleep(step["down"])
            await asyncio.gather(*(server.start() for server in self.servers))
            if step.get("changes"):
                self.configs.append((begin, self.config))
            self.downs.append((begin, self.now(), took))
            self.up.set()

    # The receiver's side

    async def received(self, side, receiver, index, message):
        now, how, takes = self.now(), None, 0
        for step in self.life["steps"]:
            if step["do"] == "trouble" and step["receiver"] == receiver and step["index"] == index and step["at"] <= now < step["until"]:
                how, takes = step["how"], step.get("takes", 0)
        event = {"at": now, "receiver": receiver, "index": index, "message": message, "how": how}
        self.notified[side].append(event)
        if how in ("slow", "no answer"):
            await asyncio.sleep(takes if how == "slow" else 100)
        return None if how in ("hang up", "no answer") else int(how) if how and how.isdigit() else 200

    def record(self):
        """All that happened, as plain data."""
        spans = [span for silence in self.silences.values() for span in silence["spans"]]
        boundary = None if self.boundary is None else self.boundary - self.begin
        return {"life": self.life, "begin": self.begin, "end": self.end, "boundary": boundary, "configs": self.configs, "spans": spans,
                "said": self.said, "notified": self.notified, "downs": self.downs, "odd": self.odd, "views": self.views, "lag": self.lag}


async def play(name, life, binaries, receiver, root, keep=False, player=Play):
    """The record of the life; its servers are gone by then."""
    run = player(name, life, binaries, receiver, root)
    try:
        await run.run()
    finally:
        if not keep:
            shutil.rmtree(run.directory, ignore_errors=True)
    return run.record()
