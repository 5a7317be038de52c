"""Ten pods are acknowledged, each with a silence of its own as the button makes them, and then a critical alert. The hand-over names it."""
import time

from lib import Hook, Server, alert, alone, check, done, stamp, webhook

alone()
server = Server(webhook(Hook()))
pods = [alert("PodCrashLooping", pod=f"cart-{n}", uid=f"u{n}", severity="warning") for n in range(10)]
database = alert("PostgresDown", severity="critical")
server.send(*pods, database)
for alerts in (pods, [database]):
    for each in alerts:
        matchers = [{"name": name, "value": value, "isRegex": False} for name, value in each["labels"].items()]
        silence = {"matchers": matchers, "startsAt": stamp(0), "endsAt": stamp(900), "createdBy": "on-call", "comment": "ACK! on it"}
        assert server.call("POST", "/api/v2/silences", silence)[0] == 200
    time.sleep(2)
text = server.call("GET", "/report?format=shift")[1].split("Silences in the next")[0]
check("PostgresDown" in text, f"the open critical alert is handed over: {text[-160:]!r}")
done()
