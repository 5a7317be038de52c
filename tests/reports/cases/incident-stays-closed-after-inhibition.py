"""Two alerts share a PagerDuty incident. One is inhibited for a while and the other resolves, which closes the incident. When the
inhibition ends, the first still fires, so the incident has to be open."""

from lib import Hook, Server, check, done
from story import Story

CONFIG = """
route: {receiver: pager, group_by: [alertname], group_wait: 1s, group_interval: 4s,
        routes: [{matchers: [alertname=Maintenance], receiver: nobody}]}
receivers: [{name: nobody}, {name: pager, pagerduty_configs: [{routing_key: key, url: 'URL/'}]}]
inhibit_rules: [{source_matchers: [alertname=Maintenance], target_matchers: [alertname=Down], equal: [instance]}]
"""
hook = Hook(lambda _: (202, {"status": "success"}))
server = Server(CONFIG.replace("URL", hook.url))
story = Story(hook, server)
story.send("a", "b")
story.at(3)
story.send("a", name="Maintenance")
story.send("b", life=0)
story.at(11)
story.send("a", name="Maintenance", life=0)
for second in range(12, 28, 3):
    story.at(second)
    story.send("a")
events = [event["event_action"] for event in hook.json()]
check(
    events[-1:] == ["trigger"], f"a fires and nothing mutes it; PagerDuty got {events}"
)
done()
