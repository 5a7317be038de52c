"""An alert expires while the only node that got its posts is down, so its "resolved" is held. `why` says for whom it waits."""
from lib import Hook, Server, alert, check, ctl, done, free_port, wait_for, webhook

hook, ports = Hook(), [free_port() for _ in range(3)]
peers = [f"--cluster.peer=127.0.0.1:{port}" for port in ports]
nodes = [Server(webhook(hook), f"--cluster.listen-address=127.0.0.1:{port}", f"--cluster.peer-name=node-{n}", *peers)
         for n, port in enumerate(ports)]
assert wait_for(lambda: all(len(node.peers()) == 3 for node in nodes), 20)
nodes[2].send(alert("Gone", starts=0, ends=20, url="http://prometheus/"))
assert hook.wait(1) and not hook.wait(2, 2)
nodes[2].kill()
check(not hook.wait(2, 30), "the resolution is held")
text = " ".join(ctl("why", "Gone", url=nodes[0].url).stdout.split())
check("is held until" in text and "waits for node-2" in text, text)
done()
