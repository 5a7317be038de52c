"""A storm fills the memory for alerts, is silenced, and ends. Prometheus repeats the ends. A true alert of that rule comes two flushes later."""

from lib import Hook, Server, check, done, silence, stamp
from rules import RuleStory, budget, rule_config

hook = Hook()
server = Server(rule_config(hook, interval=15), *budget("1MB"))
story = RuleStory(hook, server)
storm = [f"s{number}" for number in range(2000)]
story.send(*storm)
story.at(8)
server.add_silence(silence("instance=~s.*", ends=600, comment="storm"))
end, answers = stamp(0), []
for second in range(10, 121, 10):
    story.at(second)
    story.send(*storm, life=end)
    if second >= 50:
        answers += story.send("database")
check(
    story.pages("database"),
    f"the storm ended at second 8; answers from 50 on: {answers}; pages at {story.pages('database')}",
)
done()
