"""An alert ends within `group_wait`. `why` must give that reason, also after the alert has been collected."""

import time

from lib import Hook, Server, alert, check, ctl, done, webhook

hook = Hook()
server = Server(webhook(hook).replace("200ms", "8s"), "--alerts.gc-interval=20s")
server.send(alert("Blip", ends=600))
time.sleep(1)
server.send(alert("Blip", starts=-1, ends=0))
for pause in (11, 35):
    time.sleep(pause)
    result = ctl("why", "Blip", url=server.url)
    text = " ".join((result.stdout + result.stderr).split())
    check(any(word in text for word in ("group_wait", "first check", "first flush")), f"the reason is given: {text}")
assert not hook.requests
done()
