"""The judge itself, on made-up records: python3 -B test_judge.py"""
import math
import unittest

from lib.judge import SILENCED, Message, judge, objections

FIRING, RESOLVED = (5, "a", "firing"), (130, "a", "resolved")


def counts(*messages, truth=None):
    told = [Message(at, "node", "/", {key: status}) for at, key, status in messages]
    return {kind: len(found) for kind, found in judge(truth or {"a": (0, 100), SILENCED: (0, math.inf)}, told, 0).items()}


class Judge(unittest.TestCase):
    def test_each_change_once_is_no_fault(self):
        self.assertEqual(counts(FIRING, RESOLVED), {})

    def test_what_is_missing_is_lost(self):
        self.assertEqual(counts(FIRING), {"lost resolved": 1})
        self.assertEqual(counts(RESOLVED), {"lost firing": 1})
        self.assertEqual(counts((5, "expiring0", "firing"), truth={"expiring0": (0, 50)}), {"lost expiry": 1})

    def test_late_and_duplicate(self):
        self.assertEqual(counts((36, "a", "firing"), RESOLVED), {"late": 1})
        self.assertEqual(counts(FIRING, (20, "a", "firing"), RESOLVED), {"duplicate": 1})
        self.assertEqual(counts((5, "expiring0", "firing"), (900, "expiring0", "resolved"), truth={"expiring0": (0, 50)}),
                         {"late expiry": 1})

    def test_false(self):
        self.assertEqual(counts(FIRING, (50, "a", "resolved"), (60, "a", "firing"), RESOLVED), {"false": 1})
        self.assertEqual(counts(FIRING, RESOLVED, (135, "a", "firing")), {"false": 1, "lost resolved": 1})
        for key in SILENCED, "neighbour":
            self.assertEqual(counts(FIRING, (6, key, "firing"), RESOLVED), {"false": 1})

    def test_an_allowance_does_not_excuse_being_worse_than_the_control(self):
        self.assertEqual(objections({"late": 2}, {"late": 2}, {}), [])
        self.assertEqual(objections({"late": 3}, {"late": 2}, None), ["3 late, allowed 2"])
        self.assertEqual(objections({"lost firing": 2}, {"lost firing": 9}, {"lost resolved": 1}), ["2 lost, the control 1"])


if __name__ == "__main__":
    unittest.main()
