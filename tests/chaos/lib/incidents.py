"""Judges a log as a pager that keeps one incident for each group key, and calls a person only when it opens one."""

import math

from .oracle import receiver_prefix
from .told import Fact, Request

Episode = tuple[str, int]


def missed_calls(facts: list[Fact], log: list[Request], group_interval: float) -> list[Request]:
    """The pages that joined an incident which should have been closed.

    That is so if all its alerts had ended, or moved to another receiver, a whole flush before the page's alerts began.
    """
    firings = {(fact["key"], fact["ep"]): fact for fact in facts if fact["kind"] == "firing"}
    left_at = {(fact["key"], fact["ep"]): fact["t"] for fact in facts if fact["kind"] == "resolved"}
    left_at |= {episode: fact["moved"] for episode, fact in firings.items() if "moved" in fact}

    incidents: dict[tuple[str, str], set[Episode]] = {}
    missed = []
    for request in log:
        message = request["msg"]
        if not request["accepted"]:
            continue

        incident = (message["receiver"], message["groupKey"])
        if message["status"] == "resolved":
            incidents.pop(incident, None)
            continue

        had = incidents.setdefault(incident, set())
        new = (firing_in(request) & firings.keys()) - had
        if had and new:
            empty_since = max(left_at.get(episode, math.inf) for episode in had)
            if empty_since + group_interval < min(firings[episode]["t"] for episode in new):
                missed.append(request)
        had |= new
    return missed


def firing_in(request: Request) -> set[Episode]:
    alerts = [alert for alert in request["msg"]["alerts"] if alert["status"] == "firing"]
    prefix = receiver_prefix(request)
    return {(prefix + alert["labels"]["instance"], int(alert["annotations"]["episode"])) for alert in alerts}
