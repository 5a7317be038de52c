"""How people write hours first: seecolors.de (22:00 to 07:00 in one range), grafana/grafana #62849 (an end of 00:00), prometheus/alertmanager #2935 and #3368
(times and weekdays as two items are OR, not AND), openillumi.com (active on weekdays). An error must say what to write; what loads but surprises, a warning."""
import os
import pathlib

from lib import ROOT, check, ctl, done


def load(intervals, mute="mute_time_intervals: [rest]"):
    text = f"""
route: {{receiver: w, routes: [{{receiver: w, matchers: [a=b], {mute}}}]}}
receivers: [{{name: w, webhook_configs: [{{url: "http://127.0.0.1:1"}}]}}]
time_intervals:
- name: rest
  time_intervals:
{intervals}
"""
    file = os.path.join(ROOT, "c.yml")
    pathlib.Path(file).write_text(text)
    result = ctl("check-config", file)
    return result.returncode, (result.stdout + result.stderr).replace(file, "FILE").strip()


code, text = load("  - times: [{start_time: '22:00', end_time: '07:00'}]")
print("--- over midnight in one range:", code, text, sep="\n")
check(code != 0 and ("24:00" in text or "midnight" in text), "over midnight: the error says how to write it")
code, text = load("  - times: [{start_time: '22:00', end_time: '00:00'}]")
print("--- up to 00:00:", code, text, sep="\n")
check(code != 0 and "24:00" in text, "an end of 00:00: the error names 24:00")
code, text = load("  - times: [{start_time: '12:00', end_time: '19:00'}]\n  - weekdays: [wednesday]", "active_time_intervals: [rest]")
print("--- times and weekdays as two items:", code, text, sep="\n")
check(code == 0 and ("either" in text or "both" in text or " or " in text.lower()), "#2935, #3368: a warning that two items mean either")
code, text = load("  - weekdays: ['monday:friday']\n    location: Europe/Berln")
print("--- a zone that is not there:", code, text, sep="\n")
check(code != 0 and "Berln" in text, "an unknown zone is refused and named")
done()
