"""The table of setups and events: each cell's harms, and whether they are known, or worse than another program's."""

import collections
import pathlib
import tomllib
from typing import Any

Harms = dict[str, int]
Table = dict[str, Harms]
"""The harms of each cell that was played, by its name SETUP/EVENT. A harm that did not occur is left out."""

# Each harm, the worst first, with the oracle's counts that it sums.
HARMS = {
    "lost": ("lost",),
    "late": ("late",),
    "wrong-site": ("misrouted",),
    "false": ("spurious_notifications", "stale_firing", "wrong_at_end_not_lost", "silenced_notified"),
    "duplicate": ("duplicates",),
}
KNOWN_FILE = pathlib.Path(__file__).parent.parent / "known.toml"


def harms_of(result: dict[str, Any]) -> Harms:
    sums = {harm: sum(result[count] for count in counts) for harm, counts in HARMS.items()}
    return {harm: count for harm, count in sums.items() if count}


def text(harms: Harms) -> str:
    return ", ".join(f"{harms[harm]} {harm}" for harm in HARMS if harm in harms) or "ok"


def bounds() -> Table:
    return {cell: entry["most"] for cell, entry in tomllib.loads(KNOWN_FILE.read_text()).items()}


def markdown(table: Table, setups: list[str], events: list[str]) -> str:
    def cell(name: str) -> str:
        return text(table[name]) if name in table else "-"

    rows = [["event", *setups], ["---"] * (1 + len(setups))]
    rows += [[event, *(cell(f"{setup}/{event}") for setup in setups)] for event in events]
    return "\n".join(f"| {' | '.join(row)} |" for row in rows)


def totals(table: Table) -> str:
    total = sum(map(collections.Counter, table.values()), collections.Counter())
    return f"{sum(map(bool, table.values()))} of {len(table)} cells have a harm. In all: {text(total)}."


def worse(table: Table, other: Table) -> list[str]:
    """The cells that have more of some harm than `other` has. What `other` leaves out counts as 0."""
    return [
        cell
        for cell, harms in table.items()
        if any(count > other.get(cell, {}).get(harm, 0) for harm, count in harms.items())
    ]
