"""A webhook takes bodies of up to 100 kB. A storm of 600 alerts is refused with 413, and ends. The next single alert of that group
has to arrive."""

from lib import Hook, Server, check, done
from story import Story, config


def answer(request):
    request["refused"] = len(request["body"]) > 100_000
    return (413, "too large") if request["refused"] else (200, "ok")


hook = Hook(answer)
server = Server(config(hook))
story = Story(hook, server)
storm = [f"pod-{i}" for i in range(600)]
story.send(*storm)
story.at(7)
story.send(*storm, life=0)
story.at(16)
story.send("database")
story.at(32)
check(
    story.pages("database"),
    f"the only firing alert is notified; the last request had {len(hook.json()[-1]['alerts'])} alerts",
)
done()
