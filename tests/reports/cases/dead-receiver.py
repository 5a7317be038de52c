"""The requests to a receiver that always answers 500 do not grow with the groups that have ended."""
from lib import *

alone()

hook = Hook(lambda request: (500, "no"))
server = Server(webhook(hook, "  group_by: [alertname, n]").replace("group_interval: 1s", "group_interval: 5s"))
GROUPS = 300
rates = []
for wave in range(3):
    server.call("POST", "/api/v2/alerts", [alert("Pod", n=f"{wave}-{i}", ends=300) for i in range(GROUPS)])
    time.sleep(2)
    server.call("POST", "/api/v2/alerts", [alert("Pod", n=f"{wave}-{i}", ends=-0.1) for i in range(GROUPS)])
    time.sleep(28)
    tries, lines = len(hook.requests), server.log().count("\n")
    time.sleep(15)
    rates.append((len(hook.requests) - tries) * 4)
    print(f"{(wave + 1) * GROUPS} groups have fired and ended, none fires: {rates[-1]} tries and {(server.log().count(chr(10)) - lines) * 4} log lines a minute")
check(rates[-1] < 1.5 * max(rates[0], 20), "the work for a dead receiver does not grow with what is over")
done()
