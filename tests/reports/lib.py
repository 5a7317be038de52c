"""What the scripts in cases/ share: servers, receivers on loopback, checks, clean ends.

A script ends with done(), which exits with 0 if no check failed."""
import atexit
import email
import email.policy
import io
import json             # noqa: F401
import os
import shutil
import signal
import socket           # noqa: F401
import socketserver     # noqa: F401
import subprocess
import sys
import tempfile
import threading
import time
import urllib.error     # noqa: F401
import urllib.request   # noqa: F401

import harness
from harness import alert, free_port, rfc3339, silence, stamp     # noqa: F401

BIN, CTL = os.environ["BIN"], os.environ["CTL"]
ROOT = tempfile.mkdtemp(prefix="reports-")
_failed = []


def _clean():
    harness.kill_all()
    if not os.environ.get("KEEP"):
        shutil.rmtree(ROOT, ignore_errors=True)


atexit.register(_clean)
signal.signal(signal.SIGTERM, lambda *_: sys.exit(3))


def check(good, text):
    print("ok:    " if good else "FAILED:", text, flush=True)
    if not good:
        _failed.append(text)
    return good


def done():
    sys.exit(1 if _failed else 0)


def alone():
    """Go on in a network of one's own, where only loopback can be reached."""
    if not harness.isolate():
        sys.exit("a network namespace is needed: run this as root")


class Server(harness.Server):
    """One node with this configuration, alone unless `flags` have a cluster address. `output`: a file descriptor for its log."""

    def __init__(self, config, *flags, wait=True, env=None, output=None, program=BIN, **more):
        super().__init__(program, tempfile.mkdtemp(dir=ROOT), config, flags, env={**os.environ, **(env or {})}, **more)
        os.chmod(self.dir, 0o755)       # for a server of another user
        self.spawn(**({"stdout": output, "stderr": output} if output else {}))
        if wait:
            self.ready()

    def ready(self, path="/-/ready", limit=15):
        try:
            self.wait_up(limit, path)
        except harness.Fail as fail:
            raise SystemExit(f"{fail}\n{self.log()}")

    def call(self, method, path, body=None, headers=None):
        """(status, answer); the answer is parsed if it is JSON."""
        kind = {} if body is None else {"Content-Type": "application/json"}
        answer = self.req(method, path, body, {**kind, **(headers or {})})
        try:
            return answer.status, answer.json()
        except AssertionError:
            return answer.status, answer.text

    def answers(self, method, path, body=None):
        """Whether 200 comes within two seconds."""
        try:
            return self.req(method, path, body, {"Content-Type": "application/json"}, timeout=2).status == 200
        except OSError:
            return False


class Hook(harness.HttpMock):
    """A receiver over HTTP. reply(request) -> (status, body) or (status, body, headers); request: a map of method, path,
    headers, body, at."""

    def __init__(self, reply=None, host="127.0.0.1"):
        self.requests, self._reply = [], reply
        super().__init__(host=host)

    def answer(self, request):
        seen = {"method": request.method, "path": request.path, "headers": dict(request.headers),
                "body": request.body.decode(errors="replace"), "at": request.at}
        self.requests.append(seen)
        status, body, *headers = self._reply(seen) if self._reply else (200, "ok")
        return {"status": status, "body": body, "headers": {"Content-Type": "application/json", **(headers[0] if headers else {})}}

    def json(self):
        return [json.loads(r["body"]) for r in self.requests]

    def wait(self, count, limit=20):
        return wait_for(lambda: len(self.requests) >= count, limit)


class Mail(harness.SmtpMock):
    """A mail server. `mails`: maps of from, rcpt, auth, data (as sent), lines, mail (parsed)."""

    def __init__(self, auth="", host="127.0.0.1", tls=None, implicit=False, **options):
        options = {"auth": auth.split(), "extensions": ["8BITMIME", "SIZE 1000000"], "strict": True, **options}
        super().__init__(options, host=host, tls=tls, implicit=implicit)

    @property
    def mails(self):
        return [{**s, "lines": io.BytesIO(s["data"]).readlines(), "mail": email.message_from_bytes(s["data"], policy=email.policy.default)}
                for s in self.log.all() if s["data"]]

    def wait(self, count, limit=20):
        return wait_for(lambda: len(self.mails) >= count, limit)


def wait_for(holds, limit):
    """Whether it holds within `limit` seconds."""
    end = time.time() + limit
    while not holds() and time.time() < end:
        time.sleep(0.02)
    return bool(holds())


class Others(threading.Thread):
    """A probe and a small post, ten times a second; the longest time that each took."""

    def __init__(self, server):
        super().__init__(daemon=True)
        self.server, self.worst, self.go = server, {"probe": 0, "post": 0}, True
        self.start()

    def run(self):
        while self.go:
            for name, what in (("probe", ("GET", "/-/healthy")), ("post", ("POST", "/api/v2/alerts", [alert("Other")]))):
                begin = time.time()
                try:
                    self.server.req(*what, headers={"Content-Type": "application/json"}, timeout=60)
                except OSError:
                    pass
                self.worst[name] = max(self.worst[name], time.time() - begin)
            time.sleep(0.1)

    def end(self):
        self.go = False
        self.join(70)
        return {name: round(seconds, 2) for name, seconds in self.worst.items()}


def webhook(hook, route="", more="", receiver=""):
    """A configuration with one webhook; times short."""
    return f"""
route:
  receiver: hook
  group_wait: 200ms
  group_interval: 1s
  repeat_interval: 1h
{route}
receivers:
- name: hook
  webhook_configs:
  - url: {hook.url}/
{receiver}
{more}
"""


def ctl(*args, url=None):
    command = [CTL] + ([f"--alertmanager.url={url}"] if url else [])
    return subprocess.run(command + list(args), capture_output=True, text=True, timeout=30)
