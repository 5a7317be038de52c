"""A receiver hangs. The operator points it elsewhere and reloads. The page has to go there at once."""

import time

from lib import Hook, Server, check, done
from story import Story, config


def answer(request):
    if request["path"] == "/old":
        time.sleep(170)
    return 200, "ok"


hook = Hook(answer)
server = Server(config(hook, interval="5m", path="/old"))
story = Story(hook, server)
story.send("a")
story.at(5)
server.write_config(config(hook, interval="5m"))
server.reload()
hook.wait(2, 70)
check(
    min(story.pages("a"), default=99) <= 15,
    f"reloaded at second 5; page at {story.pages('a')}",
)
done()
