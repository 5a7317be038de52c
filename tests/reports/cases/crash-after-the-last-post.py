"""A cron job reports a failure on each run, valid until after its next run. The server is killed and starts again.

The last post is valid for another hour, so the alert must not be notified as resolved.
"""

import time

from lib import Hook, Server, alert, check, done, webhook
from messages import timeline

hook = Hook()
server = Server(webhook(hook), "--data.maintenance-interval=1s")
server.send(alert("BackupFailed", starts=0, ends=6))
check(hook.wait(1), "notified")
server.send(alert("BackupFailed", starts=0, ends=3600))
time.sleep(20)
server.kill()
server.start()
begin = time.time()
time.sleep(16)
after = timeline(hook, begin)
check(
    after == [],
    f"messages after the start, an hour before the posted end (s, status): {after}",
)
done()
