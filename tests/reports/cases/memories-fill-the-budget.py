"""A wrong rule fills the memory for alerts. It is mended, and both programs restart. A true alert of that rule comes after all others have expired."""

from lib import Hook, Server, check, done
from rules import RuleStory, budget, rule_config

hook = Hook()
server = Server(rule_config(hook, interval=10), *budget("1MB"))
story = RuleStory(hook, server)
for second in (0, 6):
    story.at(second)
    story.send(*[f"s{number}" for number in range(2000)])
story.restart()
answers = []
for second in range(50, 111, 6):
    story.at(second)
    answers += story.send("database")
check(
    story.pages("database"),
    f"the storm expired at second 30; answers from 50 on: {answers}; pages at {story.pages('database')}",
)
done()
