"""One node of three is down. A critical alert inhibits a warning of its group; then both run out.

The warning was inhibited for as long as it fired: it must never be notified as firing.
"""

import time

from lib import Hook, alert, check, done, stamp, webhook
from messages import firing_times, told

from cluster import joined

RULES = """
inhibit_rules:
- {source_matchers: [severity=critical], target_matchers: [severity=warning], equal: [service]}"""

hook = Hook()
config = webhook(hook, "  group_by: [service]", RULES).replace(
    "group_wait: 200ms", "group_wait: 1s"
)
nodes = joined([config] * 3, "--cluster.peer-timeout=2s")
nodes.pop().kill()
time.sleep(8)
start = stamp(0)
for _ in range(6):
    end = stamp(4)
    for node in nodes:
        node.send(
            alert(
                "ServiceDown", starts=start, ends=end, service="db", severity="critical"
            ),
            alert(
                "ServiceSlow", starts=start, ends=end, service="db", severity="warning"
            ),
        )
    time.sleep(1)
over = time.time() + 3
check(
    told(hook, "ServiceDown") and not told(hook, "ServiceSlow"),
    "while both fire, only the critical one is notified",
)
time.sleep(12)
paged = [round(at - over, 1) for at in firing_times(hook, "ServiceSlow")]
check(
    paged == [],
    f"the inhibited warning is notified as firing, s after its end: {paged}",
)
done()
