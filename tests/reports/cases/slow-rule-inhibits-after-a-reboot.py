"""A rule group with interval: 15m gives its alerts an end one hour ahead. Such a source is gone after the server and its Prometheus have
restarted. Then a target begins that it never inhibited."""

from lib import Hook, Server, check, done
from rules import RuleStory, rule_config

hook = Hook()
server = Server(rule_config(hook, interval=10))
story = RuleStory(hook, server)
story.send("a", name="Source", life=3600)
story.at(2)
story.send("a", name="Source", life=3600)
story.restart()
for second in range(6, 139, 6):
    story.at(second)
    story.send("a")
    if story.pages("a"):
        break
check(story.pages("a"), f"a fires since second 6; pages at {story.pages('a')}")
done()
