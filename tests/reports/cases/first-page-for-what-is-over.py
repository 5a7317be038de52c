"""An alert is silenced for maintenance. The machine with the server and Prometheus reboots, and the alert is gone. Prometheus posts
its other alerts, and the silence is ended. Nobody must be paged."""

from lib import Hook, Server, check, done, silence
from story import Story, config

hook = Hook()
server = Server(
    config(hook, route="routes: [{matchers: [alertname=Watchdog], receiver: nobody}]")
)
story = Story(hook, server)
number = server.add_silence(silence("instance=a", ends=600, comment="maintenance"))
for second in (0, 8):
    story.at(second)
    story.send("a", life=32)
story.at(10)
server.stop()
server.start()
for second in range(12, 48, 8):
    story.at(second)
    story.send("prometheus", name="Watchdog", life=32)
    if second == 20:
        server.expire(number)
check(
    not story.pages("a"),
    f"a was last posted at second 8, under a silence; pages at {story.pages('a')}",
)
done()
