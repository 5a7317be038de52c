"""A sender writes local time as UTC, so its starts are hours ahead. Somebody resolves its alert, and it fires again: one page."""

import time

from lib import Hook, Server, alert, check, done, webhook

hook = Hook()
server = Server(webhook(hook))
server.send(alert("Backup", starts=7200, ends=7500))
assert hook.wait(1)
server.send(alert("Backup", ends=-0.1))
assert hook.wait(2)
time.sleep(2)
server.send(alert("Backup", starts=7200, ends=7500))
time.sleep(12)
got = [m["status"] for m in hook.json()]
check(
    got == ["firing", "resolved", "firing"],
    f"with repeat_interval 1h, the receiver got {got}",
)
done()
