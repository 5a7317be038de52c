"""After a restart, flush times follow the first post, as in Alertmanager, also if two Prometheus servers post. Nothing is repeated."""

import time

from lib import Hook, Server, alert, alone, check, done, stamp

alone()
hook = Hook()
server = Server(f"""
route: {{receiver: hook, group_by: [team], group_wait: 1s, group_interval: 30s, repeat_interval: 1h}}
receivers: [{{name: hook, webhook_configs: [{{url: "{hook.url}/"}}]}}]
""")
began = stamp(0)


def post():
    for team, sender in [("one", "a"), ("two", "a"), ("two", "b")]:
        server.send(
            alert(
                "First",
                starts=began,
                ends=240,
                url=f"http://prometheus-{sender}.test/graph",
                team=team,
            )
        )
        time.sleep(0.1)


post()
check(hook.wait(2), "both groups are notified")
first = time.time()
time.sleep(2)
server.stop()
server.start()
time.sleep(max(0, first + 20 - time.time()))
post()
time.sleep(3)
server.send(
    *(alert("Second", starts=0, ends=240, team=team) for team in ("one", "two"))
)
hook.wait(4, 45)
last = {
    message["groupLabels"]["team"]: request["at"] - first
    for request, message in zip(hook.requests, hook.json())
}
for team, seconds in sorted(last.items()):
    check(
        45 < seconds < 58,
        f"posted by {team}: the second alert is notified {seconds:.0f} s after the first (50 s is due)",
    )
check(len(hook.requests) == 4, f"{len(hook.requests)} messages")
done()
