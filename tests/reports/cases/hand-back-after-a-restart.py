"""A script posts an alert once. It is acknowledged, the node restarts, and it is handed back. The pager is notified again, or at
least Why does not promise that."""

import re
import time

from lib import Hook, Server, alert, alone, check, ctl, done, silence, wait_for, webhook


def pages() -> int:
    return sum(
        each["status"] == "firing" and len(each["alerts"]) == 1 for each in hook.json()
    )


alone()
hook = Hook()
server = Server(webhook(hook))
server.send(alert("BackupFailed", ends=200))
assert hook.wait(1)
number = server.add_silence(
    silence("alertname=BackupFailed", ends=900, by="on-call", comment="ACK! on it")
)
time.sleep(4)
server.stop()
server.start()
# This post shows that senders reach the node.
server.send(alert("BackupFailed", host="other", starts=-9, ends=-5))
time.sleep(2)
server.expire(number)
wait_for(lambda: pages() > 1, 112)
promise = re.search(
    r"hook is notified at \S+", ctl("why", "BackupFailed", url=server.url).stdout
)
check(
    pages() > 1 or not promise,
    f"{pages() - 1} pages followed the hand back, and Why says: {promise and promise[0]}",
)
done()
