"""b joins an open group at second 10. The server is down from 58 to 65, over the flush at 63. Prometheus stays up.

Alertmanager passes about every second time: the post of a causes a flush at once, which b may miss."""

from lib import Hook, Server, check, done
from rules import RuleStory, rule_config

hook = Hook()
server = Server(rule_config(hook, interval=60))
story = RuleStory(hook, server)
story.send("a")
for second in range(10, 59, 6):
    story.at(second)
    story.send("a", "b")
story.restart(until=65)
for second in range(66, 103, 6):
    story.at(second)
    story.send("a", "b")
story.send("b", life=0)
for second in range(108, 133, 6):
    story.at(second)
    story.send("a")
check(story.pages("b"), f"b fired from second 10 to 102; pages at {story.pages('b')}")
done()
