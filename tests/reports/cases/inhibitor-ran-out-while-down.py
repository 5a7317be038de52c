"""The server is stopped while a source alert fires, and started after that alert has run out.

A new alert that the source would inhibit must be notified soon, not a group_interval (5 minutes) later.
"""

import time

from lib import Hook, Server, alert, check, done, wait_for, webhook
from messages import told

RULES = "inhibit_rules: [{source_matchers: [alertname=SiteDown], target_matchers: [alertname=DatabaseDown]}]"

hook = Hook()
server = Server(
    webhook(hook, "  group_by: [alertname]", RULES).replace(
        "group_interval: 1s", "group_interval: 5m"
    )
)
server.send(alert("SiteDown", starts=0, ends=4))
hook.wait(1)
server.stop()
time.sleep(8)
server.start()
begin = time.time()
server.send(alert("DatabaseDown", starts=0, ends=3600))
notified = wait_for(lambda: told(hook, "DatabaseDown"), 60)
check(notified, f"notified within 60 s; waited {time.time() - begin:.1f} s")
done()
