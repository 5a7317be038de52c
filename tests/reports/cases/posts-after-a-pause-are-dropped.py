"""The server stalls for 2 s of every 5. Of a Prometheus pair, the one with the later start has stopped. The other goes on posting."""

import signal
import time

from lib import Hook, Server, alert, check, done
from rules import LINK, RuleStory, rule_config

hook = Hook()
server = Server(rule_config(hook, interval=10))
story = RuleStory(hook, server)
story.send("a")
story.at(3)
server.send(alert("Down", starts=0, ends=24, url=LINK, instance="a"))
for second in range(6, 62, 5):
    story.at(second)
    server.send_signal(signal.SIGSTOP)
    time.sleep(2)
    server.send_signal(signal.SIGCONT)
    time.sleep(1)
    story.send("a")
told = [message["status"] for message in hook.json()]
check(told == ["firing"], f"a was posted every 5 s; messages: {told}")
done()
