"""Plays cells of the table with one or more programs, and keeps or reuses the runs."""

import dataclasses
import functools
import hashlib
import json
import pathlib
import shutil
import sys

from . import cells, runs

RUN_LIMIT_S = 600
# The files that decide what happens in a cell. The judges are not among them, because a kept run is judged anew.
PLAYERS = ("env.py", "events.py", "net.py", "node.py", "sender.py", "setups.py", "sink.py")


@dataclasses.dataclass
class Pass:
    """One program's runs, and their results."""

    program: str
    previous: str | None
    """The program with which the nodes of an upgrade begin."""
    seed: int
    folder: pathlib.Path
    reuses_runs: bool = False
    table: cells.Table = dataclasses.field(default_factory=dict)
    errors: list[str] = dataclasses.field(default_factory=list)
    """A line for each run that could not be carried out."""

    @functools.cached_property
    def digest(self) -> str:
        files = [self.program, self.previous or self.program, *(pathlib.Path(__file__).with_name(name) for name in PLAYERS)]
        digest = hashlib.sha256(str(self.seed).encode())
        for file in files:
            digest.update(pathlib.Path(file).read_bytes())
        return digest.hexdigest()

    def job(self, cell: str) -> runs.Job:
        programs = {"bin": self.program, "previous": self.previous, "digest": self.digest}
        return programs | {"cell": cell, "seed": self.seed, "dir": str(self.folder / cell), "limit": RUN_LIMIT_S}

    def has_run(self, cell: str) -> bool:
        try:
            spec, result = (json.loads((self.folder / cell / name).read_text()) for name in ("spec.json", "result.json"))
        except (OSError, ValueError):
            return False
        return spec.get("digest") == self.digest and not error_of(result)

    def judge(self, cell: str) -> None:
        self.table[cell] = cells.harms_of(cells.judge_run(self.folder / cell))
        print(f"{cell} of {self.program}: {cells.text(self.table[cell])}", file=sys.stderr)


def error_of(result: runs.Result) -> str | None:
    return result.get("error") or ("a node has crashed" if "crashed" in result["extra"] else None)


def play(script: str, passes: list[Pass], names: list[str], at_once: int) -> None:
    jobs = []
    pass_of: dict[str, Pass] = {}
    for cell in names:
        for one in passes:
            if one.reuses_runs and one.has_run(cell):
                one.judge(cell)
                continue

            # Nodes must not start on the disks of an earlier run.
            shutil.rmtree(one.folder / cell, ignore_errors=True)
            jobs.append(one.job(cell))
            pass_of[jobs[-1]["dir"]] = one

    for job, result in runs.play(script, jobs, at_once):
        one = pass_of[job["dir"]]
        if error := error_of(result):
            one.errors.append(f"ERROR: {job['cell']} of {one.program}: {error}")
        else:
            one.judge(job["cell"])
