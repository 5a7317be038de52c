"""Cluster addresses may be in brackets, as the Prometheus operator writes them. Two nodes meet by IPv6, and notify a
receiver with an IPv6 address once."""
from lib import *

alone()
hook = Hook(host="::1")
server = Server(webhook(hook), "--cluster.listen-address=[127.0.0.1]:0", "--cluster.advertise-address=[127.0.0.1]:9094")
check(True, "[127.0.0.1] as cluster address, as the operator writes it")
server.stop()
first = Server(webhook(hook), "--cluster.listen-address=[::1]:9094", "--cluster.peer=[::1]:9095", "--cluster.settle-timeout=5s", host="::1", wait=False)
second = Server(webhook(hook), "--cluster.listen-address=[::1]:9095", "--cluster.peer=localhost6:9094", "--cluster.peer=[::1]:9094", host="::1", wait=False)
first.ready()
second.ready()
check(wait_for(lambda: len(first.peers()) == 2, 15), f"two nodes meet by IPv6: {first.peers()}")
first.send(alert("Test"))
second.send(alert("Test"))
hook.wait(1, 25)
time.sleep(1.5)
check(len(hook.requests) == 1, f"and notify once, to a receiver with an IPv6 address ({len(hook.requests)})")
done()
