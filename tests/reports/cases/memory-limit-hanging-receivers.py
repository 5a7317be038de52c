"""On a node with 512 MiB, a storm reaches 200 teams whose webhooks hang over TLS. Further groups then fill the budget.

Meanwhile six people reload pages. The node stays below 85 % of its limit, and another team is paged.
"""

import contextlib
import threading
import time

from certs import NAMES, issue, serving
from cgroup import limits
from hanging import Deaf, Teams
from lib import check, done
from storm import MIB, memory

LIMIT_MIB, SECONDS = 512, 40
PAGES = [
    "/alerts",
    "/timeline",
    "/report",
    "/why?filter=alertname%3DPodNotReady",
    "/api/v2/alerts/groups",
    "/api/v2/carillon/timeline?format=text",
]


def read(page):
    while True:
        with contextlib.suppress(OSError):
            server.get(page)
        time.sleep(3)


(wrap,) = limits(1, LIMIT_MIB * MIB)
deaf = Deaf(serving(issue(None, NAMES)))
teams = Teams(
    deaf.url, wrap, http_config={"tls_config": {"insecure_skip_verify": True}}
)
server = teams.server

teams.storm(1400)
teams.post("nobody", 30_000)
check(server.metric("alertmanager_alerts_refused_total", 0), "the budget is full")
for page in PAGES:
    threading.Thread(target=read, args=(page,), daemon=True).start()
time.sleep(SECONDS)

if check(server.running(), "the node lives"):
    teams.check_pages(seconds=5)
    peak = memory(server, "VmHWM") - memory(server, "RssFile")
    text = f"the peak is {peak} MiB, after {len(deaf.held)} connections"
    check(peak <= 0.85 * LIMIT_MIB, text)
done()
