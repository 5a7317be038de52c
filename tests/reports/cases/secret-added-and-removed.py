"""A secret is added to a running cluster and removed again, by the manual's steps. Each restart empties the node's disk."""

import pathlib
import shutil
import time

from lib import ROOT, Hook, alert, check, done, silence, webhook
from messages import told

from cluster import joined, wait_joined

hook, file = Hook(), pathlib.Path(ROOT, "secret")
nodes = joined([webhook(hook, "  group_by: [alertname]")] * 3)
flags = [list(node.args) for node in nodes]
nodes[0].add_silence(silence("alertname=Silenced"))
alerts = [alert(name, starts=0, ends=600) for name in ("Silenced", "Open")]
secret = "a secret of sufficient length"
for lines in (["none", secret], [secret, "none"], [secret], [secret, "none"], ["none", secret], []):
    file.write_text("\n".join(lines))
    for node, own in zip(nodes, flags):
        node.stop()
        shutil.rmtree(node.storage)
        node.args = own + [f"--cluster.secret-file={file}"] * bool(lines)
        node.start()
        wait_joined(nodes)
        for each in nodes:
            each.send(*alerts)
        time.sleep(1.5)
    check(all(len(node.silences()) == 1 for node in nodes), f"after {lines} every node has the silence")
check(len(told(hook, "Open")) == len(told(hook)) == 1, f"only the open alert was notified, once: {told(hook)}")
done()
