"""The chat for warnings answers 404. Short warnings come and go, 50 at a time. When none fires any more, a critical alert of the same
name has to reach the pager. The budget is 1 MiB."""

from lib import Hook, Server, check, done
from rules import budget
from story import Story, config

hook = Hook(lambda r: (404, "archived") if r["path"] == "/chat" else (200, "ok"))
chat = f"- {{name: chat, webhook_configs: [{{url: '{hook.url}/chat'}}]}}"
route = "routes: [{matchers: [severity=warning], receiver: chat}]"
server = Server(
    config(hook, by="instance", interval="15s", route=route, more=chat), *budget("1MB")
)
story = Story(hook, server)
for step in range(10):
    story.at(3 * step)
    story.send(*[f"pod-{step}-{i}" for i in range(50)], life=3, severity="warning")
story.at(60)
firing = len(server.alerts())
status = story.send("production-database", severity="critical")
story.at(68)
check(
    story.pages("production-database"),
    f"{firing} alerts fire; the critical one gets {status}, pages at {story.pages('production-database')}",
)
done()
