"""Forms in which clients write a filter.

prometheus/alertmanager #2812 and HenriWahl/Nagstamon #719 (braces), #1783 (a comma in a value), #4264 (two filters),
grafana/grafana #96735 (a quoted name).
"""

from lib import Hook, Server, alert, check, done, silence, webhook

server = Server(webhook(Hook()))
server.send(alert("A", to="ops/ticket,mgmt/sms"), alert("B", to="ops"), alert("C", **{"dotted.name": "x"}))
for filters, names in [
    (['to="ops/ticket,mgmt/sms"'], ["A"]),
    (['alertname="A"', 'alertname="B"'], []),
    (['"dotted.name"="x"'], ["C"]),
    (['{alertname="A"}'], ["A"]),
    (['{alertname=~"A|C",to=~"ops.*"}'], ["A"]),
    (['{to=~"ops.*"}', 'alertname!="A"'], ["B"]),
    (["{}"], ["A", "B", "C"]),
]:
    check(server.alert_names(filter=filters) == names, f"{filters} selects {names}")
server.add_silence(silence("alertname=A"))
found = [len(server.silences(filter=f'{{alertname="{name}"}}')) for name in "AB"]
check(found == [1, 0], f"silences take braces too: {found}")
check(server.get("/api/v2/alerts", filter='{alertname="A"').status == 400, "an open brace is refused")
done()
