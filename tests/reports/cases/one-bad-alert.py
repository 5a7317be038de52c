"""An invalid alert does not take the others of its post with it, and the log has a line about it.

VictoriaMetrics/VictoriaMetrics #6823 (no labels), falcosecurity/falcosidekick #77 (a name with brackets), prometheus/alertmanager #1240 (empty
values), #2532 (no line in the log).
"""
from lib import *

hook = Hook()
server = Server(webhook(hook), "--log.level=debug")
status, answer = server.call("POST", "/api/v2/alerts", [alert("good"), {"labels": {}}, {"labels": {"alertname": "also good", "empty": ""}},
                             {"labels": {"alertname": "brackets", "proc_aname[2]": "bash"}}, {"labels": {"only": ""}},
                             {"labels": {"alertname": "late"}, "startsAt": stamp(100), "endsAt": stamp(50)}])
names = sorted(a["labels"]["alertname"] for a in server.alerts())
print(status, answer)
print("kept:", names)
check(names == ["also good", "brackets", "good"], "the good ones are kept")
check(status == 400, "the sender hears that something was wrong")
check("empty" not in next(a for a in server.alerts() if a["labels"]["alertname"] == "also good")["labels"], "a label without value is no label")
wait_for(lambda: "alidat" in server.log(), 2)      # the log is written by a thread of its own
log = [line for line in server.log().splitlines() if "alidat" in line or "bad" in line.lower() or "label" in line]
print("log:", log[:2])
check(log, "#2532: the server's log has a word on it")
status, answer = server.call("POST", "/api/v2/alerts", b'{"labels":{"alertname":"no array"}}')
print("an object instead of an array:", status, answer)
check(status == 400, "an object instead of an array is refused")
status, answer = server.call("POST", "/api/v2/alerts", b'[{"labels":{"alertname":"twice","a":"1","a":"2"}}]')
found = [a["labels"] for a in server.alerts() if a["labels"]["alertname"] == "twice"]
print("a label that is there twice:", status, found)
for kind in ("application/x-www-form-urlencoded", "text/plain", "application/json; charset=utf-8", "application/JSON", ""):
    status, answer = server.call("POST", "/api/v2/alerts", b'[{"labels":{"alertname":"typed"}}]', {"Content-Type": kind})
    print("Content-Type", repr(kind), status, str(answer)[:130])
done()
