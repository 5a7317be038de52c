"""The suite's verdict, on made-up results: python3 -B test_verdict.py"""
import unittest

from lib.verdict import verdict


def judged(scenario, **harms):
    return verdict([{"scenario": scenario, "variant": "pt=2s", **harms}])


class Verdict(unittest.TestCase):
    def test_known_duplicates_pass_and_are_printed(self):
        text, passes = judged("partition", duplicates=20, lost=0)
        self.assertTrue(passes)
        self.assertIn("20 duplicates in partition", text)

    def test_one_more_or_another_harm_or_another_scenario_fails(self):
        for _, passes in (judged("partition", duplicates=21), judged("partition", lost=1), judged("steady", duplicates=1)):
            self.assertFalse(passes)


if __name__ == "__main__":
    unittest.main()
