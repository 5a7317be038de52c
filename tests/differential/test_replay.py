"""Replays clear a tie and no fault, on made-up records: python3 -B test_replay.py"""
import gzip
import json
import pathlib
import subprocess
import sys
import tempfile
import unittest

from lib.replay import doubtful, excused, weigh
from lib.verdict import HARMLESS, LIVES
from test_known import FIRING, RESOLVED, record, request
from test_verdict import BASELINE, LATE, LOST

MESSAGES = [request(11, FIRING), request(21, RESOLVED)]
SOUND = record([(10, 20)], MESSAGES, MESSAGES)
LOSS = record([(10, 20)], MESSAGES, [])


class Runner(unittest.TestCase):
    def expect(self, replays: list[dict], status: int, text: str) -> str:
        """Judges a run whose only life lost a firing, and returns the output."""
        files = {"1.gz": LOSS} | {f"replays/1-{turn}.gz": made for turn, made in enumerate(replays)}
        with tempfile.TemporaryDirectory() as folder:
            pathlib.Path(folder, "replays").mkdir()
            for name, made in files.items():
                pathlib.Path(folder, name).write_bytes(gzip.compress(json.dumps(made).encode()))

            runner = pathlib.Path(__file__).with_name("run")
            command = [sys.executable, runner, "--vs", "alertmanager", "--judge", "--records", folder]
            done = subprocess.run(command, capture_output=True, text=True, check=False)

        self.assertIn(f"REPLAYED {LOST}: life 1 showed it in {text}", done.stdout, done.stderr)
        self.assertEqual(done.returncode, status, done.stdout)
        return done.stdout

    def test_a_repeatable_loss_fails_even_if_one_replay_lacks_it(self) -> None:
        self.expect([LOSS] * 5, 1, "5 of 5 judged replays, and counts")
        self.expect([LOSS] * 4 + [SOUND], 1, "4 of 5 judged replays, and counts")

    def test_a_tie_is_printed_and_passes(self) -> None:
        self.expect([LOSS] * 3 + [SOUND] * 2, 0, "3 of 5 judged replays, and does not count")

    def test_the_summary_names_and_counts_what_was_excused(self) -> None:
        output = self.expect([SOUND] * 5, 0, "0 of 5")
        self.assertIn(f"EXCUSED {LOST}: beyond its bound before the replays, which excused the lives [1]", output)
        self.assertEqual(output.splitlines()[-1], "no worse than the baseline; findings excused by replays: 1")

    def test_a_finding_that_counts_is_not_called_excused(self) -> None:
        output = self.expect([LOSS] * 5, 1, "5 of 5")
        self.assertNotIn("EXCUSED", output)
        self.assertEqual(output.splitlines()[-1], "failed; findings excused by replays: 0")

    def test_a_few_kept_records_are_judged_with_a_warning(self) -> None:
        self.assertIn("SHORT the bounds are for 600 lives, and say little about 1", self.expect([], 1, "0 of 0"))

    def test_replays_on_a_busy_machine_clear_nothing(self) -> None:
        self.expect([SOUND | {"lag": 1}] * 5, 1, "0 of 0 judged replays, and counts")


class Rules(unittest.TestCase):
    def test_only_lives_that_fail_the_run_are_replayed(self) -> None:
        doubts = doubtful({"snooze": {1, 2, 3}, HARMLESS: {4}}, {LOST: {7, 9}, LATE: {5, 6}}, LIVES, BASELINE)
        self.assertEqual(doubts, {"snooze": {1, 2, 3}, LOST: {9}})

    def test_a_fault_that_strikes_many_lives_counts_without_a_replay(self) -> None:
        self.assertEqual(doubtful({}, {LOST: {1, 2, 3}}, LIVES, BASELINE), {LOST: {1, 2, 3}})
        self.assertEqual(doubtful({}, {LOST: {1, 2, 3, 4}}, LIVES, BASELINE), {})
        self.assertEqual(doubtful({}, {LOST: {1, 2}}, LIVES // 3, BASELINE), {})

    def test_excused_lives_are_listed_by_kind(self) -> None:
        lines = excused({LOST: set(), LATE: {9, 2}})
        self.assertEqual(lines, [f"{LATE}: beyond its bound before the replays, which excused the lives [2, 9]"])

    def test_a_tie_clears_no_other_finding_and_no_other_life(self) -> None:
        cleared, _ = weigh({LOST: {1}, LATE: {1, 2}}, {1: [{LOST}] * 5})
        self.assertEqual(cleared, {LOST: set(), LATE: {1}})


if __name__ == "__main__":
    unittest.main()
