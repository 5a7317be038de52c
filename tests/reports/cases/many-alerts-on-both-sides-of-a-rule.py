"""One rule for all severities: critical or warning inhibits warning or info in a namespace. Warnings match both sides.

Ten times the warnings must not cost much more than ten times the work at a flush.
"""

from lib import Hook, Server, alert, check, done, webhook

RULES = """
inhibit_rules:
- source_matchers: ['severity=~"critical|warning"']
  target_matchers: ['severity=~"warning|info"']
  equal: [namespace]"""


def cost(count):
    hook = Hook()
    server = Server(
        webhook(hook, "", RULES, "    max_alerts: 1")
        .replace("group_wait: 200ms", "group_wait: 3s")
        .replace("group_interval: 1s", "group_interval: 5m")
    )
    labels = {"severity": "warning", "namespace": "batch"}
    server.send(
        *[
            alert("PodNotReady", starts=0, ends=3600, pod=f"p{i}", **labels)
            for i in range(count)
        ]
    )
    check(hook.wait(1, 100), f"{count} alerts are notified")
    seconds = server.cpu()
    server.kill()
    return seconds


small, large = cost(1000), cost(10_000)
check(
    large < 20 * max(small, 0.08),
    f"CPU until the first notification: {small:.2f} s for 1,000 alerts, {large:.2f} s for 10,000",
)
done()
