"""A webhook with max_alerts: 3 answers 404 for a while. Three alerts come and go. It works again, and the one alert that fires has to
be in a message."""

from lib import Hook, Server, check, done
from story import Story, config


def answer(request):
    request["refused"] = request["at"] < story.began + 11
    return (404, "no") if request["refused"] else (200, "ok")


hook = Hook(answer)
server = Server(config(hook, keys="max_alerts: 3, send_resolved: false"))
story = Story(hook, server)
story.send("a", "b", "c")
story.at(3)
story.send("a", "b", "c", life=0)
story.at(11)
story.send("z")
story.at(28)
check(
    story.pages("z"),
    f"z fires and is listed at {story.pages('z')}; a is over and is listed as firing at {story.pages('a')}",
)
done()
