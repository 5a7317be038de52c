"""Memory limits as a container has them: control groups below the script's own, which are removed at its end."""

import atexit
import contextlib
import os
import sys
from pathlib import Path

import harness
from lib import wait_for

MOUNT = Path("/sys/fs/cgroup")
NEEDED = (
    "a memory cgroup is needed: run this as root, and with cgroup v2 "
    "under `systemd-run --scope --property=Delegate=yes`"
)


def limits(count, size):
    """What to put before each of `count` commands so that it has `size` bytes. Call it once, before any server starts."""
    undo = contextlib.ExitStack()
    atexit.register(undo.close)
    try:
        own, limit = _own(undo)
        groups = [own / f"reports-{os.getpid()}-{number}" for number in range(count)]
        for group in groups:
            _create(group, undo)
            (group / limit).write_text(str(size))
            for swap in ("memory.swappiness", "memory.swap.max"):
                if (group / swap).exists():
                    (group / swap).write_text("0")
    except OSError as error:
        sys.exit(f"{NEEDED} ({error})")
    undo.callback(harness.kill_all)
    enter = 'echo $$ > "$0" && exec "$@"'
    return [("sh", "-c", enter, str(group / "cgroup.procs")) for group in groups]


def _own(undo):
    """The script's group, and the name of the file with a limit."""
    lines = Path("/proc/self/cgroup").read_text().splitlines()
    paths = dict(line.split(":", 2)[1:] for line in lines)
    if "memory" in paths:
        return MOUNT / "memory" / paths["memory"].lstrip("/"), "memory.limit_in_bytes"
    own = MOUNT / paths.get("", "").lstrip("/")
    control = own / "cgroup.subtree_control"
    if "memory" not in control.read_text().split():
        _step_aside(own, undo)
        control.write_text("+memory")
        undo.callback(control.write_text, "-memory")
    return own, "memory.max"


def _step_aside(own, undo):
    """In v2 only a group without processes can limit those below it. Moves this script, its `timeout` and `run`."""
    parent = Path(f"/proc/{os.getppid()}/stat").read_text().rsplit(")", 1)[1].split()
    members = (own / "cgroup.procs").read_text().split()
    if not set(members) <= {str(os.getpid()), str(os.getppid()), parent[1]}:
        raise OSError(f"{own} has other processes")
    aside = own / f"reports-{os.getpid()}"
    _create(aside, undo)
    for pid in members:
        (aside / "cgroup.procs").write_text(pid)
        undo.callback((own / "cgroup.procs").write_text, pid)


def _create(group, undo):
    def remove():
        wait_for(lambda: not (group / "cgroup.procs").read_text(), 10)
        group.rmdir()

    group.mkdir()
    undo.callback(remove)
