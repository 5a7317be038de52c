"""A regular expression of 260,000 letters in a silence costs CPU time in proportion to its length, and little at a
start. A filter of 10 kB costs little too."""
from lib import *

alone()
server = Server("route: {receiver: r}\nreceivers: [{name: r}]\n")
took = {}
for length in (65_000, 260_000):
    before, others = server.cpu(), Others(server)
    status, _ = server.call("POST", "/api/v2/silences", silence("pod=~" + "x" * length))
    took[length] = server.cpu() - before
    check(status == 200, f"an expression of {length} letters is accepted")
    print(f"a silence with an expression of {length} letters: {status}, CPU {took[length]:.2f} s, others waited {others.end()}")
check(took[260_000] < 8 * max(took[65_000], 0.05), "four times the length costs about four times as much")
server.stop()
server.start(60)
check(server.cpu() < 3, f"a start with it costs little: CPU {server.cpu():.1f} s")
before = server.cpu()
status = server.get("/api/v2/alerts", filter='pod=~"[a-p][a-p]' + "x" * 10_000 + '"').status
check(server.cpu() - before < 0.5, f"a filter of 10 kB: {status}, CPU {server.cpu() - before:.2f} s")
done()
