"""The matrix's verdict, on made-up results: python3 -B test_verdict.py"""
import json
import pathlib
import subprocess
import sys
import tempfile
import unittest

from lib.verdict import RUNS, Run, verdict

DUPLICATE, EXPLAINED = "duplicate by carillon", "stale by alertmanager: read its alerts before it waited"
BOUNDS = {"back": {DUPLICATE: 2, EXPLAINED: 5}}


def run(direction: str = "back", **counts: object) -> Run:
    return {"case": ["--direction", direction], "output": json.dumps({"complete": True, "faults": {}, "known": {}, **counts})}


def failures(*runs: Run, total: int = RUNS) -> list[str]:
    return verdict([*runs, *[run()] * (total - len(runs))], BOUNDS)[1]


class Verdict(unittest.TestCase):
    def test_a_fault_passes_up_to_its_bound(self) -> None:
        one = run(faults={DUPLICATE: 1})
        self.assertEqual(failures(one, one), [])
        self.assertEqual(failures(one, one, one), [f"back: 3 (bound 2) {DUPLICATE}"])
        self.assertTrue(failures(one, one, total=RUNS // 2))

    def test_findings_with_a_cause_are_bounded_too(self) -> None:
        self.assertEqual(failures(run(known={EXPLAINED: 5})), [])
        self.assertTrue(failures(run(known={EXPLAINED: 6})))

    def test_another_kind_or_direction_has_bound_zero(self) -> None:
        self.assertTrue(failures(run(faults={"never notified": 1})))
        self.assertTrue(failures(run("forth", faults={DUPLICATE: 1})))

    def test_broken_incomplete_or_no_runs_fail(self) -> None:
        self.assertTrue(failures(run() | {"output": ""}))
        self.assertTrue(failures(run(complete=False)))
        self.assertTrue(failures(total=0))

    def test_what_is_known_is_printed_even_if_it_did_not_occur(self) -> None:
        self.assertIn(f"back: 0 (bound 2) {DUPLICATE}", verdict([run()] * RUNS, BOUNDS)[0])

    def test_the_control_prints_its_counts_and_fails_only_for_faults(self) -> None:
        runs = [run("control", known={EXPLAINED: 9})] * 2
        self.assertEqual(verdict(runs, BOUNDS), ([f"control: 18 (no bound) {EXPLAINED}"], []))
        self.assertTrue(failures(run("control", faults={"never notified": 1})))

    def test_the_exit_status(self) -> None:
        for faults, status in ({DUPLICATE: 1}, 0), ({"resolution missing": 1}, 1):
            with tempfile.NamedTemporaryFile("w") as file:
                print(json.dumps([run(faults=faults)]), file=file, flush=True)
                command = [pathlib.Path(__file__).with_name("run"), "matrix", "--vs", "unused", "--judge", "--results", file.name]
                done = subprocess.run([sys.executable, *command], capture_output=True, text=True, check=False)
            self.assertEqual((done.returncode, done.stderr), (status, ""))


if __name__ == "__main__":
    unittest.main()
