"""A storm fills the budget of a node with 128 MiB, and later ends. Its receiver has 24 integrations.

Each of them is told of every alert's start and end, and the node lives.
"""

import collections
import json
import threading

from cgroup import limits
from harness import HttpMock
from lib import Server, alert, check, done, stamp, wait_for
from storm import MIB, memory, post

INTEGRATIONS = 24
told, lock = collections.Counter(), threading.Lock()


def count(request):
    for status in ("firing", "resolved"):
        alerts = request.body.count(b'{"status":"%b"' % status.encode())
        with lock:
            told[status, request.path] += alerts
    return {}


def hosts(first, ends):
    texts = {"summary": "a host is down"}
    same = {"starts": start, "ends": ends, "url": "http://prometheus/graph?g0.expr=up"}
    return [
        alert("Storm", texts, instance=f"host-{n}", rack=str(n // 500), **same)
        for n in range(first, first + 1000)
    ]


def check_told(status):
    def fewest():
        return min(told[status, f"/{number}"] for number in range(INTEGRATIONS))

    wait_for(lambda: fewest() >= accepted or not server.running(), 90)
    check(fewest() >= accepted, f"each integration gets {fewest()} alerts as {status}")
    peak = memory(server, "VmHWM")
    if not check(server.running(), f"the node lives, with a peak of {peak} MiB"):
        done()


sink = HttpMock(count)
hooks = [{"url": f"{sink.url}/{number}"} for number in range(INTEGRATIONS)]
route = {"group_by": ["rack"], "group_wait": "10s", "group_interval": "30s"}
config = {
    "route": {"receiver": "team", **route},
    "receivers": [{"name": "team", "webhook_configs": hooks}],
}
(wrap,) = limits(1, 128 * MIB)
server = Server(json.dumps(config), wrap=wrap)

start, accepted = stamp(0), 0
while post(server, hosts(accepted, 600))[0] == 200:
    accepted += 1000
check(accepted >= 27_000, f"{accepted} alerts fit")
check_told("firing")

for first in range(0, accepted, 1000):
    post(server, hosts(first, stamp(0)))
check_told("resolved")
done()
