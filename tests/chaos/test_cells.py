"""The table's verdict, on made-up results: python3 -B test_cells.py"""

import pathlib
import sys
import tomllib
import unittest

import yaml

sys.path.insert(1, str(pathlib.Path(__file__).resolve().parent.parent))

from lib import cells, events
from lib.setups import FALLBACK_ROUTE, SETUPS


class Cells(unittest.TestCase):
    def test_a_cell_has_only_the_harms_that_the_oracle_counted(self):
        clean = cells.judge({"facts": [], "silenced": [], "log": []}, [])
        self.assertEqual(cells.harms_of(clean), {})
        found = cells.harms_of(clean | {"stale_firing": 1, "spurious_notifications": 2, "misrouted": 1})
        self.assertEqual(cells.text(found), "1 wrong-site, 3 false")

    def test_a_cell_is_worse_if_it_has_more_of_any_harm(self):
        other = {"a": {"duplicate": 2}, "b": {"duplicate": 2}, "c": {"lost": 9}}
        table = {"a": {"duplicate": 2}, "b": {"duplicate": 3}, "c": {"false": 1}, "unlisted": {"late": 1}, "clean": {}}
        self.assertEqual(cells.worse(table, other), ["b", "c", "unlisted"])

    def test_no_bound_excuses_that_nobody_was_told(self):
        self.assertEqual(cells.bounds("a.most = { lost = 1 }"), {"a": {"lost": 1}})
        for harm in (*cells.INEXCUSABLE, "misspelt"):
            with self.assertRaisesRegex(ValueError, f"`{harm}` cannot be excused"):
                cells.bounds(f"a.most = {{ {harm} = 1 }}")

    def test_the_fallback_has_the_shipped_route(self):
        shipped = yaml.safe_load((pathlib.Path(__file__).resolve().parents[2] / "config/fallback.yml").read_text())
        self.assertEqual(FALLBACK_ROUTE, shipped["route"]["routes"][0])

    def test_each_known_cell_is_played_and_has_its_reason_and_alertmanagers_result(self):
        for cell, entry in tomllib.loads(cells.KNOWN_FILE.read_text()).items():
            setup, event = cell.split("/")
            self.assertTrue(setup in SETUPS and event in events.EVENTS and events.makes_sense(setup, event), cell)
            self.assertEqual(set(entry), {"most", "why", "alertmanager"}, cell)
            self.assertLessEqual(set(entry["most"]), set(cells.HARMS), cell)


if __name__ == "__main__":
    unittest.main()
