"""Whether a run is no worse than before. A seed repeats a life's steps but not the moments of its flushes, so baseline.json has
both: the seeds that are known for a finding, and a bound for the other lives that have it."""
import math
from collections.abc import Mapping
from typing import Any

Found = Mapping[str, set[int]]
# A bound is for so many lives.
LIVES = 600
JUDGED_SHARE_MIN = 0.9
# Both programs follow this rule, and the moments of their flushes decide which of them shows it.
HARMLESS = "between flushes"


def class_bound(name: str, judged: int, baseline: Mapping[str, Any]) -> int:
    return math.ceil(baseline["classes"].get(name, 0) * judged / LIVES)


def allowance(kind: str, judged: int, baseline: Mapping[str, Any]) -> tuple[list[int], int]:
    """The known seeds of a finding without a class, and the bound for other lives."""
    entry = baseline["unexplained"].get(kind, {"seeds": [], "others": 0})
    return entry["seeds"], round(entry["others"] * judged / LIVES)


def verdict(classes: Found, unexplained: Found, judged: int, wanted: int, baseline: Mapping[str, Any]) -> tuple[list[str], list[str]]:
    """The lines that say what is known, and the reasons to fail. Findings are seeds by class, or by kind if they have no class."""
    known, failures = [], []
    if judged < max(1, wanted * JUDGED_SHARE_MIN):
        failures.append(f"only {judged} of {wanted} lives were judged")
    if HARMLESS in classes:
        known.append(f"class {HARMLESS}: {len(classes[HARMLESS])} lives, no harm")
    for name in sorted({*classes, *baseline["classes"]} - {HARMLESS}):
        count = len(classes.get(name, ()))
        bound = class_bound(name, judged, baseline)
        (failures if count > bound else known).append(f"class {name}: {count} lives, bound {bound}")
    for kind in sorted({*unexplained, *baseline["unexplained"]}):
        seeds = unexplained.get(kind, set())
        known_seeds, bound = allowance(kind, judged, baseline)
        others = sorted(seeds - set(known_seeds))
        line = f"{kind}: {len(seeds) - len(others)} of the known lives {known_seeds}; others {others}, bound {bound}"
        (failures if len(others) > bound else known).append(line)
    return known, failures
