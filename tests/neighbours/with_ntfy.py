"""The manual's recipe for ntfy."""

import json
import pathlib
import re

from harness import alert, free_port, request
from place import Place, until

RECIPES = pathlib.Path(__file__).resolve().parents[2] / "config/recipes.yml"


def play(place: Place) -> None:
    port = free_port()
    place.start(place.servers / "debian/usr/bin/ntfy", "serve", "--config", place.write("ntfy.yml", "{}"), f"--listen-http=127.0.0.1:{port}", port=port)
    recipe = re.search(r"- name: ntfy\n(  .*\n)+", RECIPES.read_text())[0].replace("https://ntfy.example.org", f"http://127.0.0.1:{port}")
    node = place.node(f"route: {{receiver: ntfy, group_by: [alertname], group_wait: 1s, group_interval: 2s}}\nreceivers:\n{recipe}")

    def shown(status: str, name: str) -> bool:
        messages = map(json.loads, request("127.0.0.1", port, "GET", "/TOPIC/json?poll=1").text.splitlines())
        return any(status in each.get("title", "") and name in each["title"] and "is not ready" in each["message"] for each in messages)

    for name, count, description in (("One", 1, "short"), ("Many", 200, "as usual " * 20), ("Long", 3, "磁盘" * 3000)):
        for status, ends in (("FIRING", 600), ("RESOLVED", 0)):
            annotations = {"summary": "The pod is not ready", "description": description}
            node.send(*(alert(name, annotations, starts=-60, ends=ends, instance=f"pod-{number}") for number in range(count)))
            place.check(until(lambda status=status, name=name: shown(status, name), 15), f"{count} alerts ({name}): {status} is shown")
