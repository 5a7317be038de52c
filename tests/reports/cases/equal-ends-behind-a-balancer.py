"""A script posts one alert through a load balancer, with the same endsAt each time. The nodes are then cut from each
other, and only the second gets the posts that extend the end. The first must not say "resolved"."""

import time

from harness.hosts import sh
from lan import HERE, own_lan, two_nodes
from lib import Hook, alert, check, done, stamp

own_lan()
hook = Hook(host=HERE)
nodes = two_nodes(f"""
route: {{receiver: team, group_by: [alertname], group_wait: 1s, group_interval: 5s}}
receivers: [{{name: team, webhook_configs: [{{url: '{hook.url}'}}]}}]
""")

first = {**alert("Balanced"), "startsAt": stamp(0), "endsAt": stamp(30)}
for turn in range(4):
    nodes[turn % 2].send(first)
    time.sleep(4)

sh("bridge link set dev port0 isolated on", "bridge link set dev port1 isolated on")
for _ in range(8):
    time.sleep(4)
    nodes[1].send({**first, "endsAt": stamp(300)})
    # A node that hears no sender at all would hold the end for that reason alone.
    nodes[0].send(alert("Other"))

statuses = {message["status"] for message in hook.json() if message["groupLabels"]["alertname"] == "Balanced"}
check(statuses == {"firing"}, f"the receiver has {statuses}")
check("Balanced" not in nodes[0].alert_names(), "the alert has expired on the first node")
done()
