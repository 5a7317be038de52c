"""The table's verdict, on made-up results: python3 -B test_cells.py"""

import pathlib
import sys
import tomllib
import unittest

import yaml

sys.path.insert(1, str(pathlib.Path(__file__).resolve().parent.parent))

from lib import cells, events
from lib.oracle import Oracle
from lib.setups import FALLBACK_ROUTE, SETUPS


def page(at, group, **statuses):
    alerts = [
        {"status": status, "labels": {"instance": key, "group": group}, "annotations": {"episode": "1"}}
        for key, status in statuses.items()
    ]
    status = "firing" if "firing" in statuses.values() else "resolved"
    message = {"receiver": "pager", "groupKey": group, "status": status, "alerts": alerts}
    return {"t": at, "done": at, "node": "n0", "accepted": True, "aborted": False, "code": 200, "msg": message}


class Restart(unittest.TestCase):
    """During a node's outage, `quiet` is silenced and begins, and one alert of `swap` replaces the other."""

    RIGHT = (page(5, "swap", old="firing"), page(45, "swap", old="resolved", new="firing"))

    def harms(self, *log, mute=("quiet",)):
        labels = {"old": {"group": "swap"}, "new": {"group": "swap"}, "silenced": {"group": "quiet"}}
        oracle = Oracle()
        oracle.record(0, [("old", 1)], labels, True)
        oracle.record(32, [("silenced", 1), ("new", 1)], labels, True)
        oracle.record(32, [("old", 1)], labels, False)

        run = {"facts": oracle.facts, "silenced": [(group, 31) for group in mute], "mute": mute, "log": log}
        return cells.harms_of(cells.judge(run, []))

    def test_only_the_silence_excuses_that_nobody_was_told(self):
        self.assertEqual(self.harms(*self.RIGHT), {})
        self.assertEqual(self.harms(*self.RIGHT, mute=()), {"untold": 1, "lost": 1})
        self.assertEqual(self.harms(self.RIGHT[0]), {"untold": 1, "lost": 2})

    def test_a_page_under_the_silence_is_false(self):
        self.assertEqual(self.harms(*self.RIGHT, page(53, "quiet", silenced="firing")), {"false": 1})

    def test_a_copy_of_a_peers_page_is_a_duplicate(self):
        self.assertEqual(self.harms(*self.RIGHT, page(53, "swap", old="resolved", new="firing")), {"duplicate": 1})

    def test_the_old_end_alone_is_false(self):
        self.assertEqual(self.harms(*self.RIGHT, page(53, "swap", old="resolved")), {"false": 1})


class Cells(unittest.TestCase):
    def test_a_cell_has_only_the_harms_that_the_oracle_counted(self):
        clean = cells.judge({"facts": [], "silenced": [], "mute": [], "log": []}, [])
        self.assertEqual(cells.harms_of(clean), {})
        found = cells.harms_of(clean | {"stale_firing": 1, "spurious_notifications": 2, "misrouted": 1})
        self.assertEqual(cells.text(found), "1 wrong-site, 3 false")

    def test_a_cell_is_worse_if_it_has_more_of_any_harm(self):
        previous = {"a": {"duplicate": 2}, "b": {"duplicate": 2}, "c": {"lost": 9}, "clean": {}}
        ours = {"a": {"duplicate": 2}, "b": {"duplicate": 3}, "c": {"false": 1}, "clean": {}}
        self.assertEqual(cells.worse(ours, previous, {}), {"b": {"duplicate"}, "c": {"false"}})

    def test_a_cell_fails_if_it_is_worse_twice_in_one_harm(self):
        first = {"a": {"lost", "false"}, "b": {"lost"}, "c": {"lost"}}
        self.assertEqual(cells.worse_twice(first, {"a": {"lost"}, "b": {"false"}}), ["a"])

    def test_a_price_excuses_that_much_more_and_needs_an_issue(self):
        prices = cells.prices("a.price = { issue = 7, more = { duplicate = 1 } }")
        previous = {"a": {"duplicate": 2}}
        self.assertEqual(cells.worse({"a": {"duplicate": 3}}, previous, prices), {})
        self.assertEqual(cells.worse({"a": {"duplicate": 4, "lost": 1}}, previous, prices), {"a": {"duplicate", "lost"}})
        with self.assertRaisesRegex(ValueError, "needs the `issue`"):
            cells.prices("a.price = { more = { duplicate = 1 } }")

    def test_no_bound_or_price_excuses_that_nobody_was_told(self):
        self.assertEqual(cells.bounds("a.most = { lost = 1 }"), {"a": {"lost": 1}})
        for harm in (*cells.INEXCUSABLE, "misspelt"):
            with self.assertRaisesRegex(ValueError, f"`{harm}` cannot be excused"):
                cells.bounds(f"a.most = {{ {harm} = 1 }}")
            with self.assertRaisesRegex(ValueError, f"`{harm}` cannot be excused"):
                cells.prices(f"a.price = {{ issue = 7, more = {{ {harm} = 1 }} }}")

    def test_only_a_node_that_cannot_deliver_may_lose_a_notification(self):
        for cell, most in cells.bounds(cells.KNOWN_FILE.read_text()).items():
            self.assertTrue("lost" not in most or cell.endswith(("/wrong-key", "/no-route")), cell)

    def test_the_fallback_has_the_shipped_route(self):
        shipped = yaml.safe_load((pathlib.Path(__file__).resolve().parents[2] / "config/fallback.yml").read_text())
        self.assertEqual(FALLBACK_ROUTE, shipped["route"]["routes"][0])

    def test_each_known_cell_is_played_and_has_its_reason_and_alertmanagers_result(self):
        for cell, entry in tomllib.loads(cells.KNOWN_FILE.read_text()).items():
            setup, event = cell.split("/")
            self.assertTrue(setup in SETUPS and event in events.EVENTS and events.makes_sense(setup, event), cell)
            self.assertEqual(set(entry) - {"price"}, {"most", "why", "alertmanager"}, cell)
            self.assertLessEqual(set(entry["most"]), set(cells.HARMS), cell)


if __name__ == "__main__":
    unittest.main()
