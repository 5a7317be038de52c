"""With --alerts.per-alertname-limit, a resolved alert has to make room for a new one."""

import time

from lib import Hook, Server, alert, check, done, stamp, webhook

hook = Hook()
server = Server(webhook(hook), "--alerts.per-alertname-limit=2")
server.send(alert("JobFailed", starts=0, ends=3600, job="a"))
time.sleep(1)
b = alert("JobFailed", starts=0, ends=3600, job="b")
server.send(b)
time.sleep(2)
server.send({**b, "endsAt": stamp(-0.1)})
time.sleep(3)
server.send(alert("JobFailed", starts=0, ends=3600, job="c"))
time.sleep(4)
firing = sorted(a["labels"]["job"] for a in server.alerts())
check(firing == ["a", "c"], f"with a limit of 2 these fire: {firing}")
check(any('"job":"c"' in r["body"] for r in hook.requests), "c is notified")
done()
