"""A test file of 50 MB under a limit of 1 GB gets a refusal, not an abort; a long test obeys --timeout."""
import os
import subprocess
from pathlib import Path

from lib import CTL, ROOT, check, done

os.chdir(ROOT)
Path("config.yml").write_text("""
route: {receiver: a, group_by: [alertname], routes: [{mute_time_intervals: [always]}]}
receivers: [{name: a, webhook_configs: [{url: 'http://127.0.0.1:1/'}]}]
time_intervals: [{name: always, time_intervals: [{weekdays: ['sunday:saturday']}]}]
""")
HEAD = "config_file: config.yml\ntests:\n- name: a\n  duration: 31d\n  expected_notifications: []\n  alerts:\n"
for count in (1_500_000, 2000):
    Path("test.yml").write_text(HEAD + "".join(f"  - labels: {{alertname: A{index}}}\n" for index in range(count)))
    command = ["sh", "-c", 'ulimit -c 0; ulimit -v 1000000; exec timeout 25 "$0" test --timeout=3s test.yml', CTL]
    result = subprocess.run(command, capture_output=True, text=True, check=False)
    check(result.returncode in (0, 1, 2), f"{count} alerts: exit {result.returncode} {result.stderr[:60]}")
done()
