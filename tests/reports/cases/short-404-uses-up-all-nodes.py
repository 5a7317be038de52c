"""The proxy in front of the pager answers 404 for 12 s from the first request, as during a deployment.
One of three nodes has to try after that, and before the next flush."""

from lib import Hook, check, done
from story import Story, config

from cluster import joined


def answer(request):
    request["refused"] = request["at"] - pager.requests[0]["at"] < 12
    return (404, "not found") if request["refused"] else (200, "ok")


pager = Hook(answer)
nodes = joined([config(pager, wait="3s", interval="5m")] * 3)

story = Story(pager, *nodes)
story.play({"a": (0, 240)}, until=56)

attempts = [round(request["at"] - story.began) for request in pager.requests]
pages = story.pages("a")
check(pages, f"requests came at {attempts}, and were accepted at {pages}")
done()
