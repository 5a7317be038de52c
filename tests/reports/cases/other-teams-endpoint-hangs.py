"""One webhook whose URL is a template. Team a's endpoint hangs, and has 80 groups. Team b's works: its page must not wait."""

import threading
import time

from lib import Hook, Server, alert, check, done, wait_for

pages, over = [], threading.Event()


def answer(request):
    if request["path"] == "/a":
        over.wait(200)
    else:
        pages.append(time.time())
    return 200, "ok"


hook = Hook(answer)
server = Server(f"""
route: {{receiver: teams, group_by: [alertname, team], group_wait: 200ms, group_interval: 5m}}
receivers:
- name: teams
  webhook_configs:
  - url: '{hook.url}/{{{{ .GroupLabels.team }}}}'
""")
server.send(*[alert(f"Old{i}", ends=3600, team="a") for i in range(80)])
time.sleep(3)
begin = time.time()
server.send(alert("DatabaseDown", ends=3600, team="b"))
took = pages[0] - begin if wait_for(lambda: pages, 45) else float("inf")
check(took < 10, f"team b's page came after {took:.1f} s")
over.set()
done()
