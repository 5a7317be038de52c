"""Plays runs side by side. Each is a child process with network, mount and process namespaces of its own."""

import argparse
import concurrent.futures
import contextlib
import json
import os
import pathlib
import shutil
import signal
import subprocess
import sys
import threading
import time
import traceback
from collections.abc import Callable, Iterator
from typing import Any

from .env import Env

Job = dict[str, Any]
Result = dict[str, Any]

# Starting a run takes more CPU time than all its waiting, so runs that start together would delay each other.
START_GAP_S = 1.5

_starting = threading.Lock()
_running: set[subprocess.Popen] = set()


def require_namespaces(parser: argparse.ArgumentParser) -> None:
    if os.geteuid() != 0:
        parser.error("root is needed (network namespaces); or run it under: unshare --user --map-root-user --net")
    for tool in ("ip", "unshare", "nsenter", "mount"):
        if not shutil.which(tool):
            parser.error(f"{tool} is missing (apt-get install iproute2 util-linux mount)")


def play(script: str, jobs: list[Job], at_once: int) -> Iterator[tuple[Job, Result]]:
    """Runs `script --child FILE` for each job, for at most its `limit` in seconds. Yields each result when it is there."""
    signal.signal(signal.SIGINT, _stop_all)
    signal.signal(signal.SIGTERM, _stop_all)
    with concurrent.futures.ThreadPoolExecutor(at_once) as pool:
        futures = {pool.submit(_play_one, script, job): job for job in jobs}
        for future in concurrent.futures.as_completed(futures):
            yield futures[future], future.result()


def record(env: Env, scenario: Callable[[], None]) -> None:
    """Plays `scenario` in the child, and writes the oracle's result for the parent."""
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(143))
    result: Result = {}
    try:
        scenario()
        result = {"skipped": env.extra["skipped"]} if "skipped" in env.extra else env.finish()
    except BaseException as error:  # noqa: BLE001 - the parent prints it
        traceback.print_exc()
        with contextlib.suppress(BaseException):
            result = env.finish()
        result["error"] = f"{type(error).__name__}: {error}"
    pathlib.Path(env.dir, "result.json").write_text(json.dumps(result, indent=1))


def _play_one(script: str, job: Job) -> Result:
    folder = pathlib.Path(job["dir"])
    folder.mkdir(parents=True, exist_ok=True)
    spec = folder / "spec.json"
    spec.write_text(json.dumps(job))

    command = ["unshare", "--net", "--mount", "--pid", "--fork", "--kill-child", "--mount-proc"]
    command += [sys.executable, "-B", script, "--child", str(spec)]
    with _starting:
        time.sleep(START_GAP_S)
    began = time.time()
    with (folder / "harness.log").open("wb") as log:
        child = subprocess.Popen(command, stdout=log, stderr=log, stdin=subprocess.DEVNULL)
        _running.add(child)
        try:
            child.wait(job["limit"])
        except subprocess.TimeoutExpired:
            child.kill()
            child.wait()
        _running.discard(child)

    try:
        result = json.loads((folder / "result.json").read_text())
    except (OSError, ValueError):
        result = {"error": "no result (see harness.log)"}
    return result | {"dir": job["dir"], "seconds": round(time.time() - began, 1)}


def _stop_all(*_: object) -> None:
    """`unshare` takes its whole namespace along."""
    for child in list(_running):
        child.kill()
    os._exit(130)
