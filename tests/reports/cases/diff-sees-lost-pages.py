"""`carillonctl diff --exit-code` as the gate before a deployment. After each of these changes the page is no longer sent, so it must fail."""
import json
import os
import pathlib

from lib import ROOT, check, ctl, done

OLD = """
route:
  receiver: nobody
  routes:
  - {matchers: [severity=page], receiver: pager}
receivers:
- name: nobody
- {name: pager, webhook_configs: [{url: 'http://127.0.0.1:1/'}]}
time_intervals:
- {name: rest, time_intervals: [{years: ['2000']}]}
"""
MUTED = OLD.replace("receiver: pager}", "receiver: pager, mute_time_intervals: [rest]}")
ALWAYS = lambda text: text.replace("years: ['2000']", "weekdays: ['sunday:saturday']")
os.chdir(ROOT)
pathlib.Path("alerts.json").write_text(json.dumps([{"alertname": "Down", "severity": "page"}, {"alertname": "Slow", "severity": "warning"}]))
for case, old, new in (
    ("another receiver (control)", OLD, OLD.replace("receiver: pager}", "receiver: nobody}")),
    ("an inhibition rule with source and target swapped", OLD, OLD + "inhibit_rules: [{source_matchers: [severity=warning], target_matchers: [severity=page]}]"),
    ("the receiver loses its only integration", OLD, OLD.replace(", webhook_configs: [{url: 'http://127.0.0.1:1/'}]", "")),
    ("the route's mute interval now covers the whole week", MUTED, ALWAYS(MUTED)),
    ("the route gets a mute interval that covers the whole week", ALWAYS(OLD), ALWAYS(MUTED)),
):
    pathlib.Path("old.yml").write_text(old)
    pathlib.Path("new.yml").write_text(new)
    assert ctl("check-config", "old.yml", "new.yml").returncode == 0
    result = ctl("diff", "old.yml", "new.yml", "--alerts=alerts.json", "--exit-code")
    check(result.returncode != 0, f"{case}: exit {result.returncode}, {result.stdout.strip().splitlines()[-1]}")
done()
