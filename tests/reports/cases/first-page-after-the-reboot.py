"""An alert of a rule is in its group_wait when the machine reboots, and is gone after that."""

from lib import Hook, Server, check, done
from rules import RuleStory, rule_config

hook = Hook()
server = Server(rule_config(hook, wait=5, interval=10))
story = RuleStory(hook, server)
story.send("a", life=40)
story.at(1)
story.restart(until=4)
story.at(75)
last = [message["status"] for message in hook.json()][-1:]
check(
    last != ["firing"],
    f"a is gone since second 1; pages at {story.pages('a')}, and the last message is {last}",
)
done()
