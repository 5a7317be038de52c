"""What `carillonctl diff` says about groups and times must be what a reload does."""
import json
import os
import pathlib
import shutil

from lib import ROOT, Hook, Server, alert, check, ctl, done, webhook

new = os.path.join(ROOT, "new.yml")


def diff(server, text):
    pathlib.Path(new).write_text(text)
    return ctl("diff", new, url=server.url).stdout, json.loads(ctl("diff", new, "-o", "json", url=server.url).stdout)["changed"]


hook = Hook()
config = webhook(hook, route='  routes:\n  - matchers: [team="sre"]\n', more="time_intervals: [{name: office, time_intervals: [{weekdays: [monday]}]}]")
server = Server(config)
server.send(alert(team="sre"))
hook.wait(1)

text, _ = diff(server, config.replace('[team="sre"]', '[team="sre"]\n    active_time_intervals: [office]'))
print(text)
check("muted ;office" not in text and "muted office" not in text, "an active interval is not shown as the time in which the alert is muted")

text, changed = diff(server, config.replace('team="sre"', 'team=~"sre|infra"'))
shutil.copy(new, server.conf_path)
server.call("POST", "/-/reload", b"")
again = hook.wait(2, 4)
check(bool(changed) == again, f"a wider matcher: notified again: {again}; diff says: {text.strip()}")

config = webhook(Hook(), route='  group_by: [alertname]\n  routes:\n  - {matchers: [team="sre"], group_by: []}\n')
server = Server(config)
server.send(alert(team="sre"))
text, changed = diff(server, config)
check(not changed, f"the running file with `group_by: []` does not differ from itself: {text.strip().splitlines()[-1]}")
done()
