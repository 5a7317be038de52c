"""A weekly silence is ended (its pending window is expired) while one node is down.

That node returns six days later, or its disk is restored. The series must stay ended.
"""

import time

from harness import clock_ahead
from lib import Hook, check, done, silence, webhook

from cluster import joined, wait_joined

DAY = 86400

a, b = nodes = joined([webhook(Hook())] * 2, "--data.maintenance-interval=1s")
day = time.strftime("%A", time.gmtime(time.time() + 3 * DAY)).lower()
comment = f"EVERY! {day} 00:00-24:00 UTC patch day"
window = a.add_silence(
    silence("host=db1", starts=3 * DAY, ends=3 * DAY + 3600, comment=comment)
)
time.sleep(3)
b.stop()
a.expire(window)
a.stop()
a.wrap = b.wrap = clock_ahead(6 * DAY)
a.start()
time.sleep(3)
b.start()
wait_joined(nodes)
time.sleep(18)
live = [
    (found["status"]["state"], found["startsAt"][:10], found["comment"])
    for found in a.silences()
    if found["status"]["state"] != "expired"
]
check(live == [], f"silences on the node that was up: {live}")
for node in nodes:
    node.stop()
done()
