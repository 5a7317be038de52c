"""Starts a program with Alertmanager's command line and measures it."""
import ctypes
import http.client
import json
import os
import shutil
import signal
import tempfile
import time

import harness

from . import host

_libc = ctypes.CDLL(None)


def _die_with_parent():
    _libc.prctl(1, signal.SIGKILL)


class Server(harness.Server):
    def __init__(self, binary, config, flags=(), cluster=False, peers=(), data=None):
        port = harness.free_port() if cluster else None
        args = ["--log.level=warn", *flags]
        if cluster:
            args += [f"--cluster.advertise-address=127.0.0.1:{port}"] + [f"--cluster.peer=127.0.0.1:{peer}" for peer in peers]
        super().__init__(binary, tempfile.mkdtemp(prefix="bench-"), config, args, cluster_port=port, storage=data)
        os.makedirs(self.storage, exist_ok=True)
        self.conn = None
        self.t_exec = time.perf_counter()
        self.spawn(preexec_fn=_die_with_parent)
        self.pid = self.proc.pid

    def wait_ready(self, timeout=120, pause=0.002):
        """Seconds from exec until /-/ready answers 200."""
        while time.perf_counter() - self.t_exec < timeout:
            if not self.running():
                raise RuntimeError("server ended: " + self.log()[-2000:])
            try:
                if harness.request(self.host, self.port, "GET", "/-/ready", timeout=5).status == 200:
                    return time.perf_counter() - self.t_exec
            except OSError:
                pass
            time.sleep(pause)
        raise RuntimeError("not ready in time")

    def req(self, method, path, body=None, headers=None, timeout=300, prefix=True):
        """Over a connection that is kept."""
        if isinstance(body, dict | list):
            body = json.dumps(body)
        for attempt in (0, 1):
            try:
                if self.conn is None:
                    self.conn = http.client.HTTPConnection(self.host, self.port, timeout=300)
                self.conn.request(method, path, body, headers or {})
                r = self.conn.getresponse()
                return harness.Response(r.status, r.getheaders(), r.read())
            except (OSError, http.client.HTTPException):
                self.hang_up()
                if attempt:
                    raise

    def hang_up(self):
        if self.conn:
            self.conn.close()
        self.conn = None

    def metric(self, name, default=0.0, **labels):
        return super().metric(name, default, **labels)

    def rss(self):
        return host.rss_mib(self.pid)

    def peak(self):
        return host.rss_mib(self.pid, "VmHWM")

    def settle(self, timeout=60, quiet=0.004, window=0.1, need=3):
        """Wait until the process has used next to no CPU for a while: queues are drained."""
        end = time.monotonic() + timeout
        streak, last = 0, self.cpu()
        while time.monotonic() < end and streak < need:
            time.sleep(window)
            now = self.cpu()
            streak = streak + 1 if now - last < quiet else 0
            last = now
        return streak >= need

    def measure(self, act):
        """Run act(); returns (its result, CPU seconds until the server is quiet again)."""
        host.reset_peak(self.pid)
        c = self.cpu()
        r = act()
        self.settle()
        return r, self.cpu() - c

    def end(self):
        """Kill it and remove its files."""
        self.hang_up()
        self.kill()
        shutil.rmtree(self.dir, ignore_errors=True)


def cluster(binary, config, n=3, flags=()):
    """n nodes that know each other; returns them once all see all."""
    nodes = []
    try:
        for _ in range(n):
            nodes.append(Server(binary, config, flags, cluster=True, peers=[m.cluster_port for m in nodes]))
            time.sleep(0.3)
        end = time.monotonic() + 90
        for m in nodes:
            while True:
                try:
                    st = m.status()["cluster"]
                    if st["status"] == "ready" and len(st["peers"]) == n:
                        break
                except (OSError, harness.Fail, KeyError):
                    pass
                if time.monotonic() > end:
                    raise RuntimeError("cluster did not form")
                time.sleep(0.2)
    except BaseException:
        for m in nodes:
            m.end()
        raise
    return nodes
