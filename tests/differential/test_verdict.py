"""The verdict, on made-up findings: python3 -B test_verdict.py"""
import json
import pathlib
import unittest

from lib.known import CLASSES
from lib.verdict import LIVES, Found, verdict

LOST, LATE = "firing never notified", "end notified late"
BASELINE = {"classes": {"snooze": 2}, "unexplained": {LOST: {"seeds": [7, 8], "others": 0}, LATE: {"seeds": [], "others": 2}}}


def failures(unexplained: Found, classes: Found | None = None, judged: int = LIVES, wanted: int = LIVES) -> list[str]:
    return verdict(classes or {}, unexplained, judged, wanted, BASELINE)[1]


class Verdict(unittest.TestCase):
    def test_a_seed_is_known_for_one_kind(self) -> None:
        self.assertEqual(failures({LOST: {7, 8}}), [])
        self.assertTrue(failures({"false end": {7}}))

    def test_a_mended_life_makes_no_room_for_another(self) -> None:
        self.assertEqual(failures({LOST: {7}}), [])
        self.assertTrue(failures({LOST: {7, 9}}))

    def test_other_lives_pass_up_to_a_bound_that_shrinks_with_the_run(self) -> None:
        self.assertEqual(failures({LATE: {1, 2}}), [])
        self.assertTrue(failures({LATE: {1, 2, 3}}))
        self.assertTrue(failures({LATE: {1, 2}}, judged=LIVES // 2, wanted=LIVES // 2))

    def test_classes_are_bounded_too(self) -> None:
        self.assertEqual(failures({}, {"snooze": {1, 2}}), [])
        self.assertTrue(failures({}, {"snooze": {1, 2, 3}}))
        self.assertTrue(failures({}, {"restart page": {1}}))

    def test_an_end_between_two_flushes_is_printed_and_has_no_bound(self) -> None:
        known, failed = verdict({"between flushes": set(range(50))}, {}, LIVES, LIVES, BASELINE)
        self.assertIn("class between flushes: 50 lives, no harm", known)
        self.assertEqual(failed, [])

    def test_no_other_class_is_harmless(self) -> None:
        self.assertEqual([name for name in CLASSES if not failures({}, {name: {1, 2, 3}})], ["between flushes"])

    def test_too_few_judged_lives_fail(self) -> None:
        self.assertEqual(failures({}, judged=540), [])
        self.assertEqual(failures({}, judged=539), ["only 539 of 600 lives were judged"])
        self.assertTrue(failures({}, judged=0, wanted=0))

    def test_what_is_known_is_printed_even_if_it_did_not_occur(self) -> None:
        self.assertEqual(len(verdict({}, {}, LIVES, LIVES, BASELINE)[0]), 3)

    def test_the_baseline_names_only_classes_that_exist(self) -> None:
        baseline = json.loads(pathlib.Path(__file__).with_name("baseline.json").read_text())
        self.assertLessEqual(baseline["classes"].keys(), CLASSES.keys())


if __name__ == "__main__":
    unittest.main()
