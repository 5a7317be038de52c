"""One webhook whose URL is a template, with an endpoint for each team. Team a's answers 500 to its 30 groups.

Team b's works, but answers 503 once. Its page must come with the next retry, not after a turn of each of team a's groups.
"""

import time

from lib import Hook, Server, alert, check, done, wait_for

tries = []


def answer(request):
    if request["path"] == "/a":
        return 500, "down"
    tries.append(time.time())
    return (503, "busy") if len(tries) == 1 else (200, "ok")


hook = Hook(answer)
server = Server(f"""
route: {{receiver: teams, group_by: [alertname, team], group_wait: 200ms, group_interval: 5m}}
receivers:
- name: teams
  webhook_configs:
  - url: '{hook.url}/{{{{ .GroupLabels.team }}}}'
""")
server.send(*[alert(f"Old{i}", ends=3600, team="a") for i in range(30)])
time.sleep(20)
begin = time.time()
server.send(alert("DatabaseDown", ends=3600, team="b"))
wait_for(lambda: len(tries) > 1, 45)
after = [round(at - begin, 1) for at in tries]
check(
    len(tries) > 1 and tries[1] - begin < 15,
    f"requests for team b after (s): {after}; waited {time.time() - begin:.0f} s",
)
done()
