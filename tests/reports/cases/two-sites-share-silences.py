"""Two sites form one cluster to share silences. Each has its own Prometheus, and the same file but for the URL of its team.

An alert of the second site must reach the second site's team.
"""

from lib import Hook, alert, check, done, webhook
from messages import told

from cluster import joined

east, west = Hook(), Hook()
configs = [webhook(hook, "  group_by: [alertname, site]") for hook in (east, west)]
nodes = joined(configs, "--cluster.peer-timeout=2s")
nodes[1].send(alert("DiskFull", ends=600, site="west"))
west.wait(1, 20)
check(told(west), f"the team of the alert's site got {len(told(west))} messages")
check(not told(east), f"the other site's team got {len(told(east))}")
done()
