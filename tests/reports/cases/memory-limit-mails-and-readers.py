"""Three nodes with 256 MiB each get 55,000 alerts for 200 teams with two addresses, whose mail server takes 15 s.

Meanwhile four people reload Alerts, Timeline, Report and Why. Each node keeps a tenth of its limit free.
"""

import contextlib
import itertools
import json
import threading
import time

from cgroup import limits
from lib import alert, check, done
from slow_relay import SlowRelay
from storm import MIB, memory, post

from cluster import joined

ALERTS, TEAMS, SECONDS, LIMIT_MIB = 55_000, 200, 60, 256
PAGES = ["/alerts", "/timeline", "/report", "/why?filter=alertname%3DCrashLoop"]


def pod(number):
    name = f"checkout-7d9f8b6c5d-{number:06d}"
    texts = {"summary": f"{name} restarts again and again", "description": "d" * 300}
    labels = {f"label_{index}": "some-value" for index in range(6)}
    labels |= {"team": f"t{number % TEAMS}", "pod": name}
    return alert("CrashLoop", texts, ends=600, **labels)


def send(node):
    for body in bodies:
        post(node, body)


def read(page):
    time.sleep(10)
    for node in itertools.cycle(nodes):
        with contextlib.suppress(OSError):
            answered.add((page, node.get(page).status))
        time.sleep(5)


def receiver(team):
    lists = [{"to": f"{team}-{number}@example.org"} for number in range(2)]
    return {"name": team, "email_configs": lists}


relay = SlowRelay(15)
teams = [f"t{team}" for team in range(TEAMS)]
config = {
    "global": relay.settings(),
    "route": {
        "receiver": "t0",
        "group_by": ["alertname"],
        "group_wait": "5s",
        "group_interval": "30s",
        "routes": [{"matchers": [f"team={team}"], "receiver": team} for team in teams],
    },
    "receivers": [receiver(team) for team in teams],
}
wraps = dict(enumerate(limits(3, LIMIT_MIB * MIB)))
nodes = joined([json.dumps(config)] * 3, wraps=wraps)

batches = (range(first, first + 500) for first in range(0, ALERTS, 500))
bodies = [json.dumps([pod(number) for number in batch]).encode() for batch in batches]
answered = set()
for node in nodes:
    threading.Thread(target=send, args=(node,), daemon=True).start()
for page in PAGES:
    threading.Thread(target=read, args=(page,), daemon=True).start()

began, peaks = time.time(), [0] * 3
while time.time() < began + SECONDS and all(node.running() for node in nodes):
    peaks = list(map(max, peaks, (memory(node, "RssAnon") for node in nodes)))
    time.sleep(0.1)

check(all(node.running() for node in nodes), "all nodes live")
check(max(peaks) <= 0.9 * LIMIT_MIB, f"the peaks are {peaks} MiB")
check(answered == {(page, 200) for page in PAGES}, f"the pages answer: {answered}")
check(relay.sizes, f"{len(relay.sizes)} mails arrive")
done()
