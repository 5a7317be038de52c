"""A script gives each firing the same start. Its alert ends and is collected, one node restarts, and gets the next firing."""

import time

from lib import Hook, alert, check, done, stamp, webhook

from cluster import members

hook = Hook()
config = webhook(hook, more="global:\n  resolve_timeout: 15s").replace("200ms", "3s")
nodes = members([config] * 3, "--alerts.gc-interval=2s", "--cluster.peer-timeout=2s")
time.sleep(12)
firing = alert("Backup", starts="2020-01-01T00:00:00Z")
nodes[0].send(firing)
assert hook.wait(1)
nodes[0].send({**firing, "endsAt": stamp(-0.05)})
assert hook.wait(2)
time.sleep(25)
nodes[0].stop()
nodes[0].start()
time.sleep(13)
nodes[0].send({**firing, "endsAt": stamp(600)})
time.sleep(25)
got = [m["status"] for m in hook.json()]
check(got == ["firing", "resolved", "firing"], f"the receiver got {got}")
check(
    len(nodes[0].alerts()) == 1,
    f"alerts that fire on each node: {[len(node.alerts()) for node in nodes]}",
)
done()
