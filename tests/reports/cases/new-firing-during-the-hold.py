"""An alert is gone after the server and its Prometheus have restarted. Another one of its group comes and goes. Then the first fires
anew, with a new start, and has to page."""

from lib import Hook, Server, check, done
from story import Story, config

hook = Hook()
server = Server(config(hook))
story = Story(hook, server)
for second in (0, 2, 4):
    story.at(second)
    story.send("a", life=8)
server.stop()
server.start()
story.starts.clear()
story.at(20)
story.send("b")
story.at(24)
story.send("b", life=0)
story.at(33)
story.send("a")
story.at(48)
check(
    story.pages("a", since=33),
    f"a fired until second 4 and from 33; it is listed as firing at {story.pages('a')}",
)
done()
