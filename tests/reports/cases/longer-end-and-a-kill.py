"""A sender repeats its alerts once a day, each time with a later end. The server is killed 10 s after such a post.

VictoriaMetrics/VictoriaMetrics #7600. The alert must not be notified as resolved at the old end.
"""

import time

from lib import Hook, Server, alert, check, done, stamp, wait_for, webhook
from messages import statuses

hook = Hook()
server = Server(webhook(hook, "  group_by: [alertname]"))
begin, since = time.time(), stamp(0)
server.send(alert("CertificateExpires", starts=since, ends=35))
hook.wait(1)
time.sleep(2)
server.send(alert("CertificateExpires", starts=since, ends=86400))
time.sleep(10)
server.kill()
server.start()
resolved = wait_for(lambda: "resolved" in statuses(hook), begin + 65 - time.time())
check(not resolved, f"no resolution: {statuses(hook)}")
done()
