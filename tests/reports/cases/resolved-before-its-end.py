"""An alert is posted without an end, and then every second with an end 4 s ahead. It fires all the time."""

import time

from lib import Hook, Server, alert, alone, check, done, stamp, webhook

alone()
hook = Hook()
server = Server(webhook(hook))
began = stamp(0)
server.send(alert("Test", starts=began))
check(hook.wait(1), "the alert is notified")
for _ in range(9):
    server.send(alert("Test", starts=began, ends=4))
    time.sleep(1)
told = [message["status"] for message in hook.json()]
check(
    told == ["firing"],
    f"nothing more is sent while every post says that it fires: {told}",
)
hook.wait(len(told) + 1, 10)
check(
    hook.json()[-1]["status"] == "resolved",
    "it is resolved once the last end has passed",
)
done()
