"""Five notified alerts are gone after a reboot. A new one of their group has to reach a webhook with max_alerts: 3."""

from lib import Hook, Server, check, done
from rules import RuleStory, rule_config

hook = Hook()
server = Server(rule_config(hook, interval=10, keys="max_alerts: 3"))
story = RuleStory(hook, server)
story.send(*"abcde")
story.at(6)
story.send(*"abcde")
story.restart()
for second in range(10, 71, 6):
    story.at(second)
    story.send("z")
check(story.pages("z"), f"z fires since second 10; pages at {story.pages('z')}")
done()
