"""A run that is too short for the bounds is refused before it plays: python3 -B test_length.py"""
import pathlib
import subprocess
import sys
import tempfile
import unittest

from lib.verdict import LIVES

RUNNER = pathlib.Path(__file__).resolve().with_name("run")
# The runner names this missing program as soon as it tries to play.
PROGRAM = "no-such-program"


def run(*arguments: str) -> subprocess.CompletedProcess:
    with tempfile.TemporaryDirectory() as folder:
        command = [sys.executable, RUNNER, "--vs", PROGRAM, "--bin", PROGRAM, "--jobs", "1", *arguments]
        return subprocess.run(command, cwd=folder, capture_output=True, text=True, check=False, timeout=60)


class Length(unittest.TestCase):
    def test_a_short_run_is_refused_before_it_plays(self) -> None:
        for seeds in 0, LIVES - 1:
            done = run("--seeds", str(seeds))
            self.assertEqual(done.returncode, 2, done.stderr)
            self.assertIn(f"--seeds {seeds} is too short: the bounds need at least {LIVES} lives", done.stderr)
            self.assertNotIn(PROGRAM, done.stderr)

    def test_a_run_as_long_as_the_baseline_begins_to_play(self) -> None:
        self.assertIn(PROGRAM, run("--seeds", str(LIVES)).stderr)

    def test_modes_without_a_verdict_play_at_any_length(self) -> None:
        for mode in ["--show", "1"], ["--cut", "1", "--kind", "false firing"], ["--record", "lives.jsonl.gz"]:
            with self.subTest(mode):
                self.assertIn(PROGRAM, run("--seeds", "1", *mode).stderr)


if __name__ == "__main__":
    unittest.main()
