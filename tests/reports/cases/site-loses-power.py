"""A whole site, of one node or of three, loses power. The alert burns all the time: no "resolved", and no second page.

Prometheus waits out `for:` again and then posts with a new start (here 8 s stand for 4 minutes, 24 s for 12).
"""

import time

from lib import Hook, Server, check, done
from messages import statuses, timeline
from story import Story, config

from cluster import joined

for count in (1, 3):
    hook = Hook()
    text = config(hook, interval="2s")
    nodes = [Server(text)] if count == 1 else joined([text] * count)
    story = Story(hook, *nodes)
    for second in range(0, 8, 2):
        story.at(second)
        story.send("a", life=8)
    check(
        statuses(hook) == ["firing"],
        f"site of {count}: before the cut: {statuses(hook)}",
    )
    cut = time.time()
    for node in nodes:
        node.kill()
    time.sleep(3)
    for node in nodes:
        node.start()
    story = Story(hook, *nodes)
    for second in range(24, 44, 2):
        story.at(second)
        story.send("a", life=8)
    after = timeline(hook, cut)
    check(after == [], f"site of {count}: messages after the cut (s, status): {after}")
    story.send("a", life=0)
    hook.wait(len(after) + 2)
    check(
        statuses(hook)[len(after) + 1 :] == ["resolved"],
        f"site of {count}: the true end is notified: {statuses(hook)}",
    )
    for node in nodes:
        node.kill()
done()
