"""Faults that Carillon is known to have beyond what their scenario allows. They are printed, and fail a run only above their bound."""
from collections.abc import Mapping

# Runs do not repeat exactly. Each bound is a measured count and a quarter more, rounded up.
BOUNDS = {
    # A reload cuts off the requests to the old URL, as in Alertmanager, and they are sent again.
    "reload": {"duplicate": 3},
    "machine": {"false": 3},
    # A pod freezes during its request, and a peer sends too. Or it wakes after its floor, and sends what a peer has sent.
    "stutter": {"late expiry": 10, "duplicate": 5},
    "operator-seal": {"late expiry": 14},
    # The last pod finds only old addresses in DNS, and notifies of new alerts until it meets its peers.
    "operator-restart": {"duplicate": 2},
    "operator-to": {"duplicate": 3},
}


def limits(scenario: str, allowed: Mapping[str, int]) -> dict[str, int]:
    return {**allowed, **BOUNDS.get(scenario, {})}


def summary(scenario: str, counts: Mapping[str, int], allowed: Mapping[str, int]) -> list[str]:
    """A line for each known fault, whether this run had it or not."""
    return [f"KNOWN {scenario}: {counts.get(kind, 0)} {kind}, bound {bound}; the scenario allows {allowed.get(kind, 0)}"
            for kind, bound in BOUNDS.get(scenario, {}).items()]
