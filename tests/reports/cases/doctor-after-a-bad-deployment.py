"""`cluster doctor` after a deployment and after a kill: a reload that failed on all nodes is a problem, and a node whose URL was given is
not "Not asked"."""
import time

from lib import Hook, Server, alone, check, ctl, done, webhook

alone()
peers = [f"--cluster.peer=127.0.0.1:{9094 + i}" for i in range(3)]
config = webhook(Hook())
nodes = [Server(config, f"--cluster.listen-address=127.0.0.1:{9094 + i}", *peers) for i in range(3)]
doctor = lambda: ctl("cluster", "doctor", *[node.url for node in nodes])
time.sleep(5)
check(doctor().returncode == 0, "a healthy cluster has no problem (control)")
for node in nodes:
    node.write_config(config + "recievers: []\n")
    assert node.call("POST", "/-/reload", b"")[0] == 500
result = doctor()
check(result.returncode == 1, "the reload failed on all nodes, and none would start again: " + result.stdout.strip().splitlines()[-1])
nodes[0].kill()
time.sleep(5)
text = doctor().stdout
print(text)
check("Not asked" not in text, "the killed node's URL was given, so it is not asked for again")
done()
