"""The limit for one alert name drops an alert. `why` names that limit."""

from lib import Hook, Server, alert, check, ctl, done, wait_for, webhook

server = Server(webhook(Hook()), "--alerts.per-alertname-limit=1")
server.send(alert("Down", host="a", ends=600))
server.send(alert("Down", host="b", ends=600))


def why():
    result = ctl("why", "Down", "host=b", url=server.url)
    return result.stdout + result.stderr


check(len(server.alerts()) == 1, "the second alert is dropped")
check(wait_for(lambda: "limit" in why(), 10), f"the reason is given: {why()}")
done()
