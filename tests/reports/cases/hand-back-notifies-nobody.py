"""An alert is acknowledged for three group intervals, and handed back soon after a message about another alert of its group."""

from lib import Hook, Server, check, done, silence
from story import Story, config

hook = Hook()
server = Server(config(hook, interval="6s"))
story = Story(hook, server)
story.send("a")
story.at(3)
number = server.add_silence(silence("instance=a", ends=600, comment="ACK! looking"))
story.at(15)
story.send("b")
story.at(22)
server.expire(number)
story.at(40)
check(
    story.pages("a", since=22),
    f"handed back at second 22; a is listed at {story.pages('a')}",
)
done()
