"""Two sites have one file, and each its own pager in url_file. The pager of West answers 503 for 12 s."""

import time

from lib import Hook, check, done
from rules import RuleStory, rule_config

from cluster import joined_with_urls


def answer(request: dict) -> tuple[int, str]:
    request["refused"] = request["path"] == "/west" and time.time() - story.began < 12
    return (503 if request["refused"] else 200), "answer"


hook = Hook(answer)
config = rule_config(hook).replace(f"url: '{hook.url}/'", "url_file: url")
_, west = joined_with_urls(config, [f"{hook.url}/east", f"{hook.url}/west"])
story = RuleStory(hook, west)
for second in range(0, 73, 6):
    story.at(second)
    story.send("a")
check(
    story.pages("a", path="/west"),
    f"West's alert reached West at {story.pages('a', path='/west')}, East at {story.pages('a', path='/east')}",
)
done()
