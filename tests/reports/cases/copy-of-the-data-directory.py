"""A copy of the data directory is started beside the server (a restore drill, the next machine before the switch).

No sender posts to it. The alerts still fire, and the copy must not tell the receiver that they are resolved.
"""

import shutil
import time

from lib import ROOT, Hook, Server, alert, check, done, stamp, webhook
from messages import statuses

hook, start = Hook(), stamp(0)
server = Server(webhook(hook))
server.send(alert("DiskFull", starts=start, ends=12))
check(hook.wait(1), "notified")
server.stop()
copy = shutil.copytree(server.storage, f"{ROOT}/copy")
server.start()
Server(webhook(hook), storage=copy)
for _ in range(20):
    server.send(alert("DiskFull", starts=start, ends=12))
    time.sleep(1)
check(statuses(hook) == ["firing"], f"messages: {statuses(hook)}")
done()
