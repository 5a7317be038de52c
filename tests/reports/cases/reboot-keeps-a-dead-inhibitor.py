"""The server and its Prometheus restart together, and an inhibiting alert is gone after that. A new alert fires for 30 s, which is
three quarters of a post's life (3 minutes with Prometheus) and longer than the grace period."""

from lib import Hook, Server, check, done
from rules import RuleStory
from story import config

hook = Hook()
rules = "inhibit_rules: [{source_matchers: [alertname=Maintenance], target_matchers: [alertname=Down], equal: [instance]}]"
server = Server(
    config(
        hook,
        route="routes: [{matchers: [alertname=Maintenance], receiver: nobody}]",
        more=rules,
    )
)
story = RuleStory(hook, server)
story.send("a", name="Maintenance", life=40)
story.at(2)
server.stop()
server.start()
for second in (4, 14, 24):
    story.at(second)
    story.send("a", life=40)
story.at(34)
story.send("a", life=0)
story.at(50)
check(story.pages("a"), f"a fired from second 4 to 34; pages at {story.pages('a')}")
done()
