"""A sender puts the time of each post into startsAt, and resolves with the true start and the true moment of recovery.

That moment lies just before its last refresh. fluxcd/notification-controller #795, solvelab/service-checker #67.
"""

import time

from lib import Hook, Server, alert, check, done, stamp, wait_for, webhook
from messages import statuses

hook = Hook()
server = Server(webhook(hook, "  group_by: [alertname]"))
since = stamp(0)
server.send(alert("SiteDown", starts=since, ends=600))
hook.wait(1)
time.sleep(2)
recovered = stamp(0)
time.sleep(2)
server.send(alert("SiteDown", starts=0, ends=600))
time.sleep(2)
server.send(alert("SiteDown", starts=since, ends=recovered))
wait_for(lambda: "resolved" in statuses(hook), 20)
seen = statuses(hook)
check(
    seen == ["firing", "resolved"],
    f"notified: {seen}; still firing: {len(server.alerts())}",
)
done()
