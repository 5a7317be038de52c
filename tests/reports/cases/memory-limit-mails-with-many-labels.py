"""On a node with 256 MiB, 15,000 alerts with 16 labels each go to two addresses, whose mail server takes 10 s for each mail.

Each of the 30 groups makes a mail of about 2 MiB. Every mail arrives, and the node keeps a tenth of its limit free.
"""

import json

from cgroup import limits
from lib import Server, alert, check, done, wait_for
from slow_relay import SlowRelay
from storm import MIB, memory, post

ALERTS, GROUPS, ADDRESSES, LIMIT_MIB = 15_000, 30, 2, 256


def pod(number):
    texts = {"summary": f"pod p-{number} is not ready", "description": "d" * 40}
    labels = {f"label_{index}": "some-value" for index in range(12)}
    labels |= {"instance": f"host-{number}", "pod": f"p-{number}"}
    labels["namespace"] = f"n{number % GROUPS}"
    return alert("PodNotReady", texts, ends=600, **labels)


relay = SlowRelay(10)
lists = [{"to": f"list-{number}@example.org"} for number in range(ADDRESSES)]
config = {
    "global": relay.settings(),
    "route": {"receiver": "team", "group_by": ["namespace"], "group_wait": "10s"},
    "receivers": [{"name": "team", "email_configs": lists}],
}
(wrap,) = limits(1, LIMIT_MIB * MIB)
server = Server(json.dumps(config), wrap=wrap)

for first in range(0, ALERTS, 1000):
    post(server, [pod(number) for number in range(first, first + 1000)])
wait_for(lambda: len(relay.sizes) >= GROUPS * ADDRESSES or not server.running(), 150)

check(len(relay.sizes) == GROUPS * ADDRESSES, f"{len(relay.sizes)} mails arrive")
check(min(relay.sizes, default=0) > MIB, "each has over 1 MiB")
peak = memory(server, "VmHWM") - memory(server, "RssFile")
check(server.running() and peak <= 0.9 * LIMIT_MIB, f"the peak is {peak} MiB")
done()
