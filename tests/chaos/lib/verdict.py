"""Whether runs are worse than what is known. Real time does not repeat exactly, so what is known is a bound."""
from typing import Any

HARMS = ("lost", "duplicates", "stale_firing", "spurious_notifications", "wrong_at_end", "silenced_notified")

# The duplicates that one run of a scenario may have, and why. Every other bound is 0.
KNOWN_DUPLICATES: dict[str, tuple[int, str]] = {
    "kill9-during-send": (5, "the dead node had already sent them"),
    "partition": (20, "each side notifies"),
    "churn": (3, "a node is killed while it sends"),
}


def verdict(results: list[dict[str, Any]]) -> tuple[str, bool]:
    """The text to print, and whether no run is worse than its bounds."""
    known = [f"Known: up to {most} duplicates in {name}, because {why}." for name, (most, why) in KNOWN_DUPLICATES.items()]
    worse = []
    for run in results:
        for harm in HARMS:
            bound = KNOWN_DUPLICATES.get(run["scenario"], (0, ""))[0] if harm == "duplicates" else 0
            if (run.get(harm) or 0) > bound:
                worse.append(f"WORSE: {run['scenario']} {run['variant']} has {run[harm]} {harm}; the bound is {bound}.")
    return "\n".join(known + worse), not worse
