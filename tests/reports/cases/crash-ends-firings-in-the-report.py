"""An alert fires without a break, across a kill -9. The Report does not count it as a firing that has ended."""

import time

from lib import Hook, Server, alert, check, done, stamp, webhook

hook, start = Hook(), stamp(0)
server = Server(webhook(hook))


def fire(seconds: int) -> None:
    for _ in range(seconds // 3):
        server.send(alert("Down", starts=start, ends=12, url="http://prometheus/graph"))
        time.sleep(3)


fire(21)
server.kill()
server.start()
time.sleep(3)
fire(12)
report = server.call("GET", "/api/v2/carillon/report")[1]
check(len(hook.requests) == 1, f"{len(hook.requests)} messages")
check(
    (report["total"]["firings"], report["total"]["shortFirings"]) == (1, 0),
    f"the Report: {report['total']}",
)
done()
