"""One alert has 17 MB in an annotation (a log file). Either the API refuses it, or the cluster carries on.

Later alerts that are posted to one node reach the other, which notifies them when the first dies (guarantee 1).
"""

import time

from lib import Hook, alert, check, done, wait_for, webhook

from cluster import joined

ROUTE = """
  group_by: [alertname]
  routes: [{matchers: [alertname=Big], receiver: nobody}]"""


def notified():
    return sum(len(message["alerts"]) for message in hook.json())


hook = Hook()
config = webhook(hook, ROUTE, "- name: nobody").replace(
    "group_wait: 200ms", "group_wait: 15s"
)
first, _ = joined([config] * 2)
large = alert("Big", {"log": "x" * 17_000_000}, ends=3600)
print("the large post:", first.post("/api/v2/alerts", [large]))
time.sleep(3)
first.send(*[alert(f"A{i}", starts=0, ends=3600) for i in range(20)])
time.sleep(8)
first.kill()
wait_for(lambda: notified() >= 20, 30)
check(
    notified() == 20,
    f"of 20 alerts that were accepted 8 s before the kill, the peer notified {notified()}",
)
done()
