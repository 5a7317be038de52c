"""The pager answers 503 for 14 s. A source ends meanwhile, and its target ends before the next flush."""

from lib import Hook, Server, check, done
from story import Story, config

RULES = "inhibit_rules: [{source_matchers: [instance=source], target_matchers: [instance=target]}]"


def answer(request):
    request["refused"] = request["at"] - story.began < 14
    return (503, "busy") if request["refused"] else (200, "ok")


pager = Hook(answer)
server = Server(config(pager, wait="3s", interval="60s", more=RULES))

story = Story(pager, server)
story.play({"source": (0, 8), "target": (0, 44)}, until=68)

pages = story.pages("source")
check(pages, f"the source pages at {pages}")
pages = story.pages("target")
check(not pages, f"the target is inhibited or over at each flush, and pages at {pages}")
done()
