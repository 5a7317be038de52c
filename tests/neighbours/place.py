"""Where one part of the suite runs: its directory, its processes and its checks."""

import contextlib
import itertools
import os
import pathlib
import signal
import socket
import subprocess
import time
from collections.abc import Callable

from harness import Server, free_port


def until(holds: Callable[[], object], limit: float = 30) -> bool:
    end = time.monotonic() + limit
    while not (held := holds()) and time.monotonic() < end:
        time.sleep(0.2)
    return bool(held)


def is_open(port: int) -> bool:
    with socket.socket() as probe:
        return probe.connect_ex(("127.0.0.1", port)) == 0


def one_receiver(integration: str, settings: str, route: str = "group_interval: 2s") -> str:
    return f"""
route: {{receiver: r, group_by: [alertname], group_wait: 1s, {route}}}
receivers: [{{name: r, {integration}_configs: [{{send_resolved: true, {settings}}}]}}]
"""


def end(process: subprocess.Popen) -> None:
    with contextlib.suppress(ProcessLookupError):
        os.killpg(process.pid, signal.SIGKILL)
    process.wait()


class Place:
    def __init__(self, program: str, servers: pathlib.Path, directory: pathlib.Path, stack: contextlib.ExitStack) -> None:
        self.program, self.servers, self.dir, self.stack = program, servers, directory, stack
        self.failures, self.numbers = 0, itertools.count()

    def check(self, good: object, text: str) -> None:
        print("  ok:    " if good else "  FAILED:", text, flush=True)
        self.failures += not good

    def write(self, name: str, text: str) -> pathlib.Path:
        path = self.dir / name
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(text)
        return path

    def start(self, *command: str | pathlib.Path, port: int, environment: dict[str, str] | None = None) -> subprocess.Popen:
        """Starts a server, and waits until it listens."""
        with open(self.dir / f"{next(self.numbers)}.log", "wb") as log:
            process = subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=log, stderr=log, cwd=self.dir,
                                       env={**os.environ, **(environment or {})}, start_new_session=True)
        self.stack.callback(end, process)
        assert until(lambda: process.poll() is not None or is_open(port), 180) and is_open(port), f"{command[0]} does not start"
        return process

    def node(self, config: str, *flags: str) -> Server:
        """With an empty data directory."""
        node = Server(self.program, str(self.dir / f"node-{next(self.numbers)}"), config, flags).start()
        self.stack.callback(node.kill)
        return node

    def cluster(self, config: str) -> list[Server]:
        addresses = [f"127.0.0.1:{free_port()}" for _ in range(3)]
        peers = [f"--cluster.peer={address}" for address in addresses]
        nodes = [self.node(config, f"--cluster.listen-address={own}", f"--cluster.peer-name=n{number}", *peers)
                 for number, own in enumerate(addresses)]
        assert until(lambda: all(len(node.peers()) == 3 and node.status()["cluster"]["status"] == "ready" for node in nodes)), "no cluster"
        return nodes

    def show_logs(self) -> None:
        for path in sorted([*self.dir.glob("*.log"), *self.dir.glob("node-*/log")]):
            print(f"--- {path.relative_to(self.dir)}", *path.read_text(errors="replace").splitlines()[-12:], sep="\n")
