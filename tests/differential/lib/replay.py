"""Tells a fault from a tie. If an event meets a flush, chance decides which program sees it first, so a finding that
fails a run has to show again when its life is replayed."""
import math
from collections.abc import Mapping
from typing import Any

from .verdict import HARMLESS, LIVES, Found, allowance, class_bound

REPLAYS = 5
# A finding does not count if so many replays were judged and lack it.
MISSES = 2
# Ties are rare. More lives than this beyond a bound, for each `LIVES`, show a fault even if no life repeats it.
EXCESS_MAX = 3


def doubtful(classes: Found, unexplained: Found, judged: int, baseline: Mapping[str, Any]) -> Found:
    """The lives to replay, by the class or kind that is just beyond its bound."""
    counted = {name: (classes[name], class_bound(name, judged, baseline)) for name in classes.keys() - {HARMLESS}}
    for kind, seeds in unexplained.items():
        known_seeds, bound = allowance(kind, judged, baseline)
        counted[kind] = seeds - set(known_seeds), bound

    excess_max = math.ceil(EXCESS_MAX * judged / LIVES)
    return {name: seeds for name, (seeds, bound) in counted.items() if bound < len(seeds) <= bound + excess_max}


def weigh(doubts: Found, replays: Mapping[int, list[set[str]]]) -> tuple[Found, list[str]]:
    """The findings that do not count, and a line for each doubt. `replays` has what each judged replay showed."""
    cleared = {name: set() for name in doubts}
    lines = []
    for name, seeds in sorted(doubts.items()):
        for seed in sorted(seeds):
            played = replays.get(seed, [])
            shown = sum(name in names for names in played)
            if len(played) - shown >= MISSES:
                cleared[name].add(seed)

            outcome = "does not count" if seed in cleared[name] else "counts"
            lines.append(f"{name}: life {seed} showed it in {shown} of {len(played)} judged replays, and {outcome}")
    return cleared, lines


def without(found: Found, cleared: Found) -> Found:
    return {name: seeds - cleared.get(name, set()) for name, seeds in found.items()}


def excused(cleared: Found) -> list[str]:
    """A line for each class or kind of which the verdict does not count all lives."""
    return [f"{name}: beyond its bound before the replays, which excused the lives {sorted(seeds)}"
            for name, seeds in sorted(cleared.items()) if seeds]
