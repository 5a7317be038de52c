"""A webhook takes the message, and answers with a 302 to its own address, as scripts do after a form.
It has to get one copy."""

import time

from lib import Hook, Server, alert, check, done
from story import config


def answer(request):
    if request["method"] == "POST":
        return 302, "", {"Location": request["path"]}
    return 200, "ok"


hook = Hook(answer)
server = Server(config(hook, interval="5m", path="/script"))
server.send(alert("Test"))
time.sleep(16)

copies = sum(request["method"] == "POST" for request in hook.requests)
check(copies == 1, f"{copies} copies in 15 s")
done()
