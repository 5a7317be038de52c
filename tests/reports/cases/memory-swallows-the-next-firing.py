"""A reboot of the server and its Prometheus cures an alert, and nothing else is posted. After repeat_interval the alert fires anew,
for six times group_wait."""

from lib import Hook, Server, check, done
from rules import RuleStory, rule_config

hook = Hook()
server = Server(rule_config(hook, repeat=40))
story = RuleStory(hook, server)
story.send("a")
story.at(6)
story.send("a")
story.restart()
story.starts.clear()
for second in (68, 74, 80):
    story.at(second)
    story.send("a")
story.at(86)
story.send("a", life=0)
story.at(100)
check(
    story.pages("a", since=68),
    f"a fired until second 6, and from 68 to 86; pages at {story.pages('a')}",
)
done()
