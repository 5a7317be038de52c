"""A gateway passes each message on, and answers 400 because one of its recipients is wrong. The pages have to stop with the alert."""

from lib import Hook, Server, check, done
from story import Story, config

hook = Hook(lambda _: (400, "1 of 3 numbers is invalid"))
server = Server(config(hook))
story = Story(hook, server)
story.send("a")
story.at(3)
story.send("a", life=0)
story.at(44)
check(
    story.pages("a") and not story.pages("a", since=24),
    f"the alert ended at second 3, and was sent as firing at {story.pages('a')}",
)
done()
