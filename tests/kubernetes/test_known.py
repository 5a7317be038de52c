"""The exit status, on the results in README.md: python3 -B test_known.py"""
import json
import pathlib
import re
import subprocess
import sys
import tempfile
import unittest

from lib.known import BOUNDS

SUITE = pathlib.Path(__file__).parent


def report(changes: dict[str, dict[str, int]], apart: bool = False) -> subprocess.CompletedProcess[str]:
    """Judges the documented results, with other counts for some runs. With `apart`, no two have run side by side."""
    rows = re.findall(r"^\| `(.+?)` \| .+ \| (\d.*) \| (?:(\d.*)|not run) \|$", (SUITE / "README.md").read_text(), re.MULTILINE)
    # A scenario without a documented result has no faults, and its control has not run.
    rows += [(name, "0") for name in {"steady", "dns-delete", *BOUNDS} - {row[0] for row in rows}]
    faults = {f"{scenario}.{program}": {kind: int(count) for count, kind in re.findall(r"(\d+) ([a-z ]+)", cell)}
              for scenario, *cells in rows for program, cell in zip(("carillon", "alertmanager"), cells) if cell}
    with tempfile.TemporaryDirectory() as out:
        for name in faults | changes:
            folder = pathlib.Path(out, name)
            folder.mkdir()
            result = {"faults": faults.get(name, {}) | changes.get(name, {}), "batch": name if apart else "one"}
            (folder / "result.json").write_text(json.dumps(result))
        command = [sys.executable, SUITE / "run", "--report", "--out", out, *(row[0] for row in rows)]
        return subprocess.run(command, capture_output=True, text=True, check=False)


class ExitStatus(unittest.TestCase):
    def assert_fails(self, changes: dict[str, dict[str, int]], why: str) -> None:
        done = report(changes)
        self.assertIn(f"FAIL {why}", done.stdout, done.stderr)
        self.assertEqual(done.returncode, 1)

    def test_the_documented_results_pass_and_the_known_faults_are_printed(self) -> None:
        done = report({})
        self.assertEqual(done.returncode, 0, done.stdout + done.stderr)
        self.assertEqual(done.stdout.count("KNOWN"), sum(map(len, BOUNDS.values())))

    def test_one_more_than_the_bound_fails(self) -> None:
        for scenario, bounds in BOUNDS.items():
            for kind, bound in bounds.items():
                self.assert_fails({f"{scenario}.carillon": {kind: bound + 1}}, f"{scenario}: {bound + 1} {kind}")

    def test_a_bound_holds_for_one_kind_in_one_scenario(self) -> None:
        self.assert_fails({"stutter.carillon": {"late": 1}}, "stutter: 1 late")
        self.assert_fails({"steady.carillon": {"duplicate": 1}}, "steady: 1 duplicate")

    def test_a_bound_does_not_excuse_being_worse_than_the_control(self) -> None:
        self.assert_fails({"machine.carillon": {"false": 2}, "machine.alertmanager": {"false": 1}}, "machine: 2 false, the control 1")

    def test_busy_may_have_as_many_duplicates_as_its_control(self) -> None:
        done = report({"busy.carillon": {"duplicate": 12}, "busy.alertmanager": {"duplicate": 12}})
        self.assertEqual(done.returncode, 0, done.stdout + done.stderr)
        self.assert_fails({"busy.carillon": {"duplicate": 3}, "busy.alertmanager": {"duplicate": 2}}, "busy: 3 duplicate, allowed 2")

    def test_the_control_of_another_run_allows_nothing(self) -> None:
        done = report({"busy.carillon": {"duplicate": 1}, "busy.alertmanager": {"duplicate": 42}}, apart=True)
        self.assertIn("FAIL busy: 1 duplicate, allowed 0", done.stdout, done.stderr)

    def test_the_control_sets_the_limit_of_one_kind_in_one_scenario(self) -> None:
        self.assert_fails({"busy.carillon": {"late": 6}, "busy.alertmanager": {"late": 9}}, "busy: 6 late, allowed 5")
        counts = {"dns-delete.carillon": {"duplicate": 1}, "dns-delete.alertmanager": {"duplicate": 42}}
        self.assert_fails(counts, "dns-delete: 1 duplicate, allowed 0")


if __name__ == "__main__":
    unittest.main()
