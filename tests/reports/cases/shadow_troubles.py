"""A shadow says at once why it compares nothing, counts roughly instead, and outlasts a storm and an outage."""

import subprocess

from lib import Hook, Server, alert, check, ctl, done, stamp, wait_for

unheard = Hook()
CONFIG = f"""
route: {{receiver: chat, group_wait: 0s}}
receivers: [{{name: chat, slack_configs: [{{api_url: '{unheard.url}/', text: '{{{{ template "absent" . }}}}'}}]}}]
"""
SERIES = 'alertmanager_notifications_total{integration="slack"} '
answers = {"status": {"uptime": stamp(-999), "cluster": {}, "config": {"original": CONFIG}}, "silences": [], "alerts": [],
           "metrics": SERIES + "7\n"}
status = 200
mock = Hook(lambda request: (status, answers[request["path"].split("/")[-1]]))
of = f"--shadow.of={mock.url.replace('//', '//user:hidden@')}"
shadow = Server(CONFIG, of, "--alerts.max-memory=16MB")


def report():
    return " ".join(ctl("report", url=shadow.url).stdout.split())


def is_said_everywhere(text):
    return wait_for(lambda: text in shadow.get("/silences").text and text in shadow.log() and text in report(), 30)


def is_refused(flag):
    command = [flag if word == of else word for word in shadow.command()]
    return subprocess.run(command, capture_output=True, timeout=20, check=False).returncode == 1


check(is_said_everywhere("start it with a --cluster.listen-address"), "the remedy is named")
check("without a login" in shadow.get("/").text, "it warns that it has no login")

listed = {**alert("Down", starts=0, ends=600), "status": {"state": "active"}}
answers.update(alerts=[listed], metrics=SERIES + "9\n")
check(wait_for(lambda: "slack 2 by Alertmanager, 1 by Carillon" in report(), 30), "the notifications of both are counted")
for text in report(), shadow.get("/report").text:
    check("Nothing was compared" in text and "rough comparison" in text and "configurations" not in text, "that is no verdict")
    check("would have had a fallback text: 1" in text, "a broken template shows")

answers["alerts"] = [listed] * 40_000
check(is_said_everywhere("give the shadow more memory") and shadow.alert_names(), "a list beyond the budget is a gap, and ends no alert")

shadow.stop()
status = 401
check(is_refused(of), "a wrong password stops any start")
status = 503
check(is_refused(of + "/other"), "a URL that it has never read stops the start")
shadow.start()
check(is_said_everywhere("answered 503"), "it starts while its own Alertmanager is down")
check(not unheard.requests, "the receiver has heard nothing")
done()
