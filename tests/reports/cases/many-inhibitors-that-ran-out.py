"""10,000 sources of an inhibition have just run out, and as many targets still fire.

Listing the alerts must cost about ten times as much as with 1,000 of each, not a hundred times.
"""

import time

from lib import Server, alert, check, done, stamp

CONFIG = """
route: {receiver: nobody, group_wait: 1h}
receivers: [{name: nobody}]
inhibit_rules:
- {source_matchers: [severity=critical], target_matchers: [severity=warning], equal: [namespace]}
"""


def pods(count, severity, end):
    return [
        alert("PodDown", ends=end, severity=severity, namespace="batch", pod=f"p{i}")
        for i in range(count)
    ]


def cost(count):
    server = Server(CONFIG)
    server.send(*pods(count, "warning", stamp(3600)))
    over = time.time() + 4
    server.send(*pods(count, "critical", stamp(4)))
    time.sleep(max(0, over + 0.5 - time.time()))
    before = server.cpu()
    listed = server.alerts(timeout=100)
    seconds = server.cpu() - before
    states = [one["status"]["state"] for one in listed]
    check(states == ["active"] * count, f"{count} targets are listed as active")
    server.kill()
    return seconds


small, large = cost(1000), cost(10_000)
check(
    large < 20 * max(small, 0.02),
    f"CPU for one GET: {small:.3f} s with 1,000 sources, {large:.3f} s with 10,000",
)
done()
