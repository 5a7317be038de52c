"""Duplicates between two Alertmanagers, on made-up runs: python3 -B test_judge.py"""

import json
import pathlib
import sys
import tempfile
import types
import unittest

sys.path.insert(1, str(pathlib.Path(__file__).resolve().parent.parent))

from lib.cluster import Notification, Process
from lib.judge import judge
from lib.verdict import RUNS, Run, verdict

ALERTMANAGER, CARILLON = "alertmanager", "carillon"
ONE_POSITION = "duplicate by alertmanager: two Alertmanagers had one position while a node joined or was found dead"
BASELINE = json.loads(pathlib.Path(__file__).with_name("baseline.json").read_text())


def duplicate(
    first: str = ALERTMANAGER,
    second: str = ALERTMANAGER,
    new: str = CARILLON,
    at: float = 41,
    gap: float = 0.01,
    kill: bool = False,
) -> Run:
    """The counts of a run in which `new` replaces a node at second 40, and the two others send the same message."""
    processes = [
        Process(first, 0, 0, False, 200),
        Process(second, 1, 0, False, 200),
        Process(ALERTMANAGER, 2, 0, False, 40),
        Process(new, 2, 40, True, 200),
    ]
    sent = [
        Notification(moment, sender, "G", {"a": "firing"}, 0.05)
        for moment, sender in zip((at, at + gap), processes)
    ]
    options = types.SimpleNamespace(kill=kill, peer_timeout=1)
    with tempfile.TemporaryDirectory() as folder:
        cluster = types.SimpleNamespace(
            options=options,
            processes=processes,
            notifications=sent,
            directory=pathlib.Path(folder),
        )
        return judge(cluster, {})


def failures(*found: Run) -> list[str]:
    """Why a matrix on the way to Carillon fails, if its other runs have no findings."""
    results = [*found, *[{"faults": {}, "known": {}}] * (RUNS - len(found))]
    runs = [
        {
            "case": ["--direction", "forth"],
            "output": json.dumps({"complete": True, **counts}),
        }
        for counts in results
    ]
    return verdict(runs, BASELINE)[1]


class OnePosition(unittest.TestCase):
    def test_it_is_the_same_kind_in_the_control(self) -> None:
        for new in (CARILLON, ALERTMANAGER):
            self.assertEqual(duplicate(new=new)["known"], {ONE_POSITION: 1})

    def test_it_passes_up_to_its_bound(self) -> None:
        self.assertEqual(failures(*[duplicate()] * 5), [])
        self.assertEqual(
            failures(*[duplicate()] * 6), [f"forth: 6 (bound 5) {ONE_POSITION}"]
        )

    def test_a_duplicate_with_carillon_on_either_side_fails(self) -> None:
        self.assertTrue(failures(duplicate(first=CARILLON)))
        self.assertTrue(failures(duplicate(second=CARILLON)))

    def test_a_duplicate_long_after_the_replacement_fails(self) -> None:
        self.assertTrue(failures(duplicate(at=50)))

    def test_it_also_comes_when_a_killed_node_is_found_dead(self) -> None:
        self.assertEqual(duplicate(at=47.2, kill=True)["known"], {ONE_POSITION: 1})
        self.assertTrue(failures(duplicate(at=47.2)))
        self.assertTrue(failures(duplicate(at=47.2, kill=True, second=CARILLON)))
        for at in (45, 49):
            self.assertTrue(failures(duplicate(at=at, kill=True)))

    def test_a_duplicate_that_gossip_had_time_to_prevent_fails(self) -> None:
        self.assertTrue(failures(duplicate(gap=1)))


if __name__ == "__main__":
    unittest.main()
