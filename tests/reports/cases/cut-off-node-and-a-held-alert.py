"""A node reaches neither its peers nor the sender, and holds the "resolved" of an expired alert. The Acknowledge link does not say
that the alert no longer fires."""
import time

from harness import free_port
from lib import Hook, Server, alert, alone, check, done, webhook

alone()
hook = Hook()
ports = [free_port() for _ in range(3)]
nodes = [Server(webhook(hook), *[f"--cluster.peer=127.0.0.1:{each}" for each in ports],
                cluster_port=own) for own in ports]
time.sleep(6)
nodes[0].send(alert("DiskFull", ends=25, url="http://prometheus.example.org/graph"))
assert hook.wait(1)
time.sleep(3)
for each in nodes[:2]:
    each.kill()
time.sleep(32)
assert all(each["status"] == "firing" for each in hook.json()), "the resolution is held"
page = nodes[2].call("GET", "/silences/acknowledge?receiver=hook&by=&filter=alertname%3D%22DiskFull%22")[1]
check("no longer fire" not in page, "the link does not say that the alert is over")
done()
