"""Judges whether a person was told of each firing in time, by the pager or by the fallback.

An *alarm* is a `NotificationUndelivered` alert that has reached the fallback. Facts are those of an `Oracle` that has
judged the pager's log.
"""

import dataclasses
import math
import re
from typing import Any

Fact = dict[str, Any]
Request = dict[str, Any]

TOLD_WITHIN_S = 120
# An alarm that is due can cross the page, because nodes look for deliveries only every few seconds, and send in turns.
# The simulation's judge of the fallback allows as much.
CROSSING_S = 10


@dataclasses.dataclass(frozen=True)
class Timers:
    group_wait: float
    group_interval: float


@dataclasses.dataclass(frozen=True, eq=False)
class Firing:
    key: str
    began_at: float
    due_at: float
    paged_at: float
    """Infinite if the pager never got it."""

    def is_in_time(self, told_at: float) -> bool:
        return self.began_at <= told_at <= self.due_at + TOLD_WITHIN_S

    def is_lacking(self, at: float) -> bool:
        """Whether the pager does not have it yet, or has only just got it after a delay."""
        was_delayed = self.paged_at > self.due_at + CROSSING_S
        return at < self.paged_at + (CROSSING_S if was_delayed else 0)


@dataclasses.dataclass(frozen=True)
class Alarm:
    id: str
    at: float
    listed: frozenset[Firing]
    counted: int


def judge(facts: list[Fact], fallback_log: list[Request], timers: Timers) -> dict[str, Any]:
    firings = due_firings(facts, timers)
    alarms = read_alarms(fallback_log, firings)
    nobody = untold(firings, alarms)
    return {
        "untold": len(nobody),
        "untold_list": [firing.key for firing in nobody],
        "alarms": len(alarms),
        "needless_alarms": len(needless(firings, alarms)),
    }


def due_firings(facts: list[Fact], timers: Timers) -> list[Firing]:
    """A firing is due at its group's next flush on a node without faults. One that ends earlier is left out."""
    ends = {(fact["key"], fact["ep"]): fact["t"] for fact in facts if fact["kind"] == "resolved"}
    first_flush: dict[str, float] = {}
    last_end: dict[str, float] = {}

    def next_flush(group: str, at: float) -> float:
        intervals = max(0, math.ceil((at - first_flush[group]) / timers.group_interval))
        return first_flush[group] + intervals * timers.group_interval

    firings = []
    for fact in facts:
        if fact["kind"] != "firing":
            continue

        group, began_at = fact["group"], fact["t"]
        if group not in first_flush or (last_end[group] < began_at and next_flush(group, last_end[group]) < began_at):
            first_flush[group] = began_at + timers.group_wait
        ends_at = ends.get((fact["key"], fact["ep"]), math.inf)
        last_end[group] = max(last_end.get(group, ends_at), ends_at)

        due_at = next_flush(group, began_at)
        if due_at < ends_at:
            paged_at = math.inf if fact["notified"] is None else fact["notified"]
            firings.append(Firing(fact["key"], began_at, due_at, paged_at))
    return firings


def read_alarms(log: list[Request], firings: list[Firing]) -> list[Alarm]:
    """Reads each description as a person would: it lists alerts by their labels, and may end with a count of others."""
    alarms = []
    for request in log:
        latest = {firing.key: firing for firing in firings if firing.began_at <= request["t"]}
        for alert in request["msg"]["alerts"]:
            if not request["accepted"] or alert["status"] != "firing":
                continue

            description = alert["annotations"].get("description", "")
            keys = re.findall(r'\binstance="([^"]*)"', description)
            more = re.search(r"^and at least (\d+) more$", description, re.MULTILINE)
            listed = frozenset(latest[key] for key in keys if key in latest)
            alarms.append(Alarm(alert["fingerprint"], request["t"], listed, int(more[1]) if more else 0))
    return alarms


def untold(firings: list[Firing], alarms: list[Alarm]) -> list[Firing]:
    """An alarm that counts N further alerts tells of N that were due by then, however often it is sent."""
    listed = {firing for alarm in alarms for firing in alarm.listed if firing.is_in_time(alarm.at)}
    left = [firing for firing in firings if firing not in listed and not firing.is_in_time(firing.paged_at)]
    left.sort(key=lambda firing: firing.due_at)

    used: dict[str, int] = {}
    for alarm in alarms:
        fitting = [firing for firing in left if firing.due_at <= alarm.at and firing.is_in_time(alarm.at)]
        counted = fitting[: max(0, alarm.counted - used.get(alarm.id, 0))]
        used[alarm.id] = max(used.get(alarm.id, 0), alarm.counted)
        left = [firing for firing in left if firing not in counted]
    return left


def needless(firings: list[Firing], alarms: list[Alarm]) -> list[Alarm]:
    """The alarms that tell only of firings which the pager or an earlier alarm already had."""
    found = []
    for number, alarm in enumerate(alarms):
        earlier = alarms[:number]
        known = {firing for other in earlier for firing in other.listed}
        lacking = {firing for firing in firings if firing.is_lacking(alarm.at) and firing not in known}

        is_repeat = any(other.id == alarm.id for other in earlier)
        counts_news = alarm.counted and not is_repeat and any(firing.due_at <= alarm.at for firing in lacking)
        if not counts_news and not lacking & alarm.listed:
            found.append(alarm)
    return found
