"""The table of setups and events: each cell's harms, and whether they are known, or worse than the previous release's."""

import collections
import json
import pathlib
import tomllib
from typing import Any

from . import incidents, told
from .oracle import Oracle
from .setups import GROUP_INTERVAL_S, GROUP_WAIT_S

Harms = dict[str, int]
Table = dict[str, Harms]
"""The harms of each cell that was played, by its name SETUP/EVENT. A harm that did not occur is left out."""

# Each harm, the worst first, with the oracle's counts that it sums.
HARMS = {
    "untold": ("untold",),
    "missed-call": ("missed_calls",),
    "lost": ("lost",),
    "late": ("late",),
    "wrong-site": ("misrouted",),
    "false": ("spurious_notifications", "stale_firing", "wrong_at_end_not_lost", "silenced_notified"),
    "duplicate": ("duplicates",),
    "needless-alarm": ("needless_alarms",),
}
INEXCUSABLE = {"untold", "missed-call"}
KNOWN_FILE = pathlib.Path(__file__).parent.parent / "known.toml"


def judge(notifications: dict[str, Any], fallback_log: list[told.Request]) -> dict[str, Any]:
    """The groups in `mute` were silenced before their alerts began, so no page of theirs is due."""
    oracle = Oracle.load(notifications)
    result = oracle.judge(notifications["log"], mute_groups=notifications["mute"])
    result["missed_calls"] = len(incidents.missed_calls(oracle.facts, notifications["log"], GROUP_INTERVAL_S))

    audible = [fact for fact in oracle.facts if fact["group"] not in notifications["mute"]]
    return result | told.judge(audible, fallback_log, told.Timers(GROUP_WAIT_S, GROUP_INTERVAL_S))


def judge_run(folder: pathlib.Path) -> dict[str, Any]:
    return judge(*(json.loads((folder / name).read_text()) for name in ("notifications.json", "fallback.json")))


def harms_of(result: dict[str, Any]) -> Harms:
    sums = {harm: sum(result[count] for count in counts) for harm, counts in HARMS.items()}
    return {harm: count for harm, count in sums.items() if count}


def text(harms: Harms) -> str:
    return ", ".join(f"{harms[harm]} {harm}" for harm in HARMS if harm in harms) or "ok"


def bounds(known: str) -> Table:
    """The most of each harm that the text of known.toml allows."""
    return {cell: excusable(cell, entry["most"]) for cell, entry in tomllib.loads(known).items()}


def prices(known: str) -> Table:
    """By how much the text of known.toml lets a cell be worse than in the previous release."""
    priced = {cell: entry["price"] for cell, entry in tomllib.loads(known).items() if "price" in entry}
    for cell, price in priced.items():
        if "issue" not in price:
            raise ValueError(f"{KNOWN_FILE.name}: {cell}: a price needs the `issue` that names it")
    return {cell: excusable(cell, price["more"]) for cell, price in priced.items()}


def excusable(cell: str, harms: Harms) -> Harms:
    for harm in harms:
        if harm not in HARMS or harm in INEXCUSABLE:
            raise ValueError(f"{KNOWN_FILE.name}: {cell}: `{harm}` cannot be excused")
    return harms


def markdown(table: Table, setups: list[str], events: list[str]) -> str:
    def cell(name: str) -> str:
        return text(table[name]) if name in table else "-"

    rows = [["event", *setups], ["---"] * (1 + len(setups))]
    rows += [[event, *(cell(f"{setup}/{event}") for setup in setups)] for event in events]
    return "\n".join(f"| {' | '.join(row)} |" for row in rows)


def totals(table: Table) -> str:
    total = sum(map(collections.Counter, table.values()), collections.Counter())
    return f"{sum(map(bool, table.values()))} of {len(table)} cells have a harm. In all: {text(total)}."


def excess(harms: Harms, *allowed: Harms) -> set[str]:
    """The harms of which there are more than the sum of `allowed`. What is left out counts as 0."""
    return {harm for harm, count in harms.items() if count > sum(one.get(harm, 0) for one in allowed)}


def worse(ours: Table, previous: Table, prices: Table) -> dict[str, set[str]]:
    """The cells that have more of some harms than in the previous release and their price, with those harms."""
    found = {cell: excess(ours[cell], previous[cell], prices.get(cell, {})) for cell in ours if cell in previous}
    return {cell: harms for cell, harms in found.items() if harms}


def worse_twice(first: dict[str, set[str]], second: dict[str, set[str]]) -> list[str]:
    return sorted(cell for cell, harms in first.items() if harms & second.get(cell, set()))
