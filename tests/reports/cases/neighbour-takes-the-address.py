"""A pod is replaced, and a pod of another installation gets its address while DNS still lists it. No --cluster.label.

prometheus/alertmanager #2250.
"""

import time

from lib import Hook, alert, check, done, webhook
from messages import told
from pods import own_names, pod, set_names

from cluster import wait_joined

table = {"am-0.shop": "127.0.0.10", "am-1.shop": "127.0.0.11", "am-0.bank": "127.0.0.20"}
own_names(table)
hooks = {"shop": Hook(), "bank": Hook()}


def start(team, address):
    return pod(webhook(hooks[team], "  group_by: [alertname]"), address, [f"am-0.{team}", f"am-1.{team}"])


shops, banks = [start("shop", "127.0.0.10"), start("shop", "127.0.0.11")], [start("bank", "127.0.0.20")]
wait_joined(shops)
shops[1].stop()
table["am-1.bank"] = "127.0.0.11"
set_names(table)
banks.append(start("bank", "127.0.0.11"))
time.sleep(12)
set_names({**table, "am-1.shop": "127.0.0.12"})
shops[1] = start("shop", "127.0.0.12")
time.sleep(10)
members = [len(node.peers()) for node in shops + banks]
check(members == [2] * 4, f"each installation has its own two members: {members}")
for nodes, team in ((shops, "shop"), (banks, "bank")):
    for node in nodes:
        node.send(alert(team, starts=0, ends=600))
time.sleep(4)
for team, hook in hooks.items():
    check(len(told(hook, team)) == len(told(hook)) == 1, f"{team} hears of its own alert, and of no other")
done()
