"""Whether a matrix is no worse than before. Runs do not repeat exactly, so each kind of finding has a bound."""
import collections
import json
import math
from collections.abc import Mapping
from typing import Any

Run = dict[str, Any]
Bounds = Mapping[str, Mapping[str, int]]
# A bound is for the sum of so many runs in one direction.
RUNS = 24


def counts_in(output: str) -> Run | None:
    """What `replace` has printed, unless it broke."""
    lines = [line for line in output.splitlines() if line.startswith('{"complete"')]
    return json.loads(lines[0]) if lines and "Traceback" not in output else None


def verdict(runs: list[Run], bounds: Bounds) -> tuple[list[str], list[str]]:
    """The lines that say what is known, and the reasons to fail. A run has its `case` and its `output`."""
    known, failures, directions = [], [] if runs else ["there are no runs"], collections.defaultdict(list)
    for run in runs:
        case, counts = run["case"], counts_in(run["output"])
        if not counts or not counts["complete"]:
            failures.append(f"{' '.join(case)}: {'a node lacks members or silences' if counts else 'the run broke'}")
        if counts:
            directions[case[case.index("--direction") + 1]].append(counts)
    for direction, results in directions.items():
        # The control has no Carillon that could have become worse.
        parts = ["faults"] if direction == "control" else ["faults", "known"]
        found = sum((collections.Counter(counts[part]) for counts in results for part in parts), collections.Counter())
        if direction == "control":
            explained = sum((collections.Counter(counts["known"]) for counts in results), collections.Counter())
            known += [f"control: {count} (no bound) {kind}" for kind, count in sorted(explained.items())]
        limits = bounds.get(direction, {})
        for kind in sorted({*found, *limits}):
            bound = math.ceil(limits.get(kind, 0) * len(results) / RUNS)
            (failures if found[kind] > bound else known).append(f"{direction}: {found[kind]} (bound {bound}) {kind}")
    return known, failures
