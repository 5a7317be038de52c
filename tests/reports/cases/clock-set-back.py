"""The clock of the machine with Prometheus and the server is two hours ahead (an RTC in local time); an alert fires and ends.

The clock is put right, with a restart. The alert fires again, and must be notified.
"""

import time

from harness import clock_ahead
from lib import Hook, Server, alert, check, done, stamp, webhook
from messages import statuses

AHEAD = 7200

hook = Hook()
server = Server(webhook(hook), wrap=clock_ahead(AHEAD))
start = stamp(AHEAD)
server.send(alert("DiskFull", starts=start, ends=AHEAD + 240))
hook.wait(1)
server.send(alert("DiskFull", starts=start, ends=AHEAD))
check(hook.wait(2), "fired and resolved while the clock was ahead")
server.stop()
server.wrap = []
server.start()
begin, start = time.time(), stamp(0)
for _ in range(15):
    server.send(alert("DiskFull", starts=start, ends=240))
    time.sleep(1)
seen = statuses(hook, since=begin)
check(
    "firing" in seen,
    f"15 posts; alerts in the API: {len(server.alerts())}; messages: {seen[:3]}",
)
done()
