"""An alert fires for longer than group_wait, between two flushes of an open group. The manual says that the next message includes it."""

from lib import Hook, Server, check, done
from story import Story, config

hook = Hook()
server = Server(config(hook, interval="10s"))
story = Story(hook, server)
story.send("a")
story.at(3)
story.send("b")
story.at(9)
story.send("b", life=0)
story.at(14)
story.send("c")
story.at(26)
said = [[a["labels"]["instance"] for a in message["alerts"]] for message in hook.json()]
check(any("b" in message for message in said), f"messages: {said}")
done()
