"""A single node is down at a group's flush time. The alert that waited for that flush must not wait another group_interval."""

import time

from lib import Hook, Server, alert, check, done, stamp, webhook
from story import Story

hook = Hook()
server = Server(webhook(hook).replace("group_interval: 1s", "group_interval: 40s"))
a = alert("Disk", starts=0, ends=240, url="http://prometheus/graph", instance="a")
server.send(a)
assert hook.wait(1)
story = Story(hook, server)
story.at(5)
b = alert("Disk", starts=0, ends=240, url="http://prometheus/graph", instance="b")
server.send(a, b)
story.at(36)
server.stop()
story.at(42)
server.start()
posted = time.time() - story.began
while not story.pages("b") and time.time() < story.began + 90:
    server.send({**b, "endsAt": stamp(240)}, {**a, "endsAt": stamp(240)})
    time.sleep(3)
paged = [r["at"] - story.began for r in hook.requests if '"instance":"b"' in r["body"]]
check(
    paged and paged[0] < posted + 12,
    f"b was due at 40 s, posted again at {posted:.0f} s, and paged at {story.pages('b')}",
)
done()
