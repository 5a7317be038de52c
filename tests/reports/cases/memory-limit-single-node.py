"""A storm of 120,000 alerts of 2 kB reaches a node whose cgroup allows 256 MiB.

It stays up, the one critical alert after the storm is notified, and it starts again within the same limit.
"""

import os
import time

from cgroup import limits
from lib import Hook, Server, alert, check, done, wait_for
from messages import told
from storm import MIB, post

(wrap,) = limits(1, 256 * MIB)
hook = Hook()
server = Server(
    f"""
route:
  receiver: nobody
  group_by: [alertname]
  routes: [{{matchers: [severity=critical], receiver: pager, group_wait: 200ms}}]
receivers: [{{name: nobody}}, {{name: pager, webhook_configs: [{{url: '{hook.url}/'}}]}}]
""",
    wrap=wrap,
)


def pages(name):
    status, _ = post(server, [alert(name, ends=600, severity="critical")])
    return status == 200 and wait_for(lambda: told(hook, name), 20)


for first in range(0, 120_000, 500):
    alerts = [
        alert("Storm", {"text": os.urandom(1000).hex()}, ends=600, number=str(i))
        for i in range(first, first + 500)
    ]
    post(server, alerts)
check(server.running(), "the process outlives the storm")
check(pages("DatabaseDown"), "a critical alert is notified after the storm")
server.kill()
server.spawn()
time.sleep(15)
check(pages("DiskFull"), "and after a restart")
done()
