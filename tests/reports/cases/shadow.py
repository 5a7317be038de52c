"""A shadow beside a real Alertmanager only reads, and reports exactly the firings for which its file lacks a route.
Needs `alertmanager` in CARILLON_PEER_DIR."""

import json
import os
import subprocess
import time

from harness import free_port, silence
from lib import BIN, ROOT, Hook, Server, alert, check, ctl, done, wait_for

ALERTMANAGER = os.path.join(os.environ.get("CARILLON_PEER_DIR", "/opt/alertmanager"), "alertmanager")
ROUTE = "{matchers: [team=db], receiver: pager, continue: true}, "
real, unheard = Hook(), Hook()


def config(hook, route):
    return f"""
route: {{receiver: chat, group_by: [alertname], group_wait: 1s, group_interval: 2s, routes: [{route}{{receiver: chat}}]}}
receivers:
- {{name: chat, webhook_configs: [{{url: '{hook.url}/'}}]}}
- {{name: pager, webhook_configs: [{{url: '{hook.url}/'}}]}}
"""


def compared(server):
    return json.loads(ctl("report", "-o", "json", url=server.url).stdout)["shadow"]


def refusal(*flags):
    result = subprocess.run([BIN, *flags], cwd=ROOT, capture_output=True, text=True, timeout=20, check=False)
    return result.stderr if result.returncode == 1 else ""


# As behind `docker run -p`, its cluster port answers only at the host of the URL.
gossip = free_port()
original = Server(config(real, ROUTE), "--cluster.label=ours", "--cluster.settle-timeout=1s", f"--cluster.advertise-address=127.0.0.2:{gossip}",
                  program=ALERTMANAGER, cluster_port=gossip)
of = f"--shadow.of={original.url}"
guarded = Hook(lambda request: (401, "no"))
check("404" in refusal(of + "/wrong"), "a wrong path is named")
text = refusal(f"--shadow.of={guarded.url.replace('//', '//user:hidden@')}")
check("password" in text and "hidden" not in text, f"a wrong password is named, and not shown: {text}")
check("joins no cluster" in refusal(of, "--cluster.peer=127.0.0.1:1") and "URL" in refusal("--shadow.of="), "dangerous flags are refused")

original.send(alert("Old", team="db", ends=600))
shadow = Server(config(unheard, ""), of, "--cluster.label=ours")
blind = Server(config(unheard, ROUTE).replace(f"url: '{unheard.url}/'", "url_file: /absent"), of)
assert wait_for(lambda: shadow.alert_names() and blind.alert_names(), 30)
muting = original.add_silence(silence("alertname=Muted"))
silences = original.silences()
original.send(*[alert(name, team=team, ends=600) for name, team in [("Lag", "db"), ("Full", "db"), ("Slow", "web"), ("Muted", "db")]])
wait_for(lambda: len(compared(shadow)["differences"]) == 2, 90)
result = compared(shadow)
missing = sorted((one["labels"]["alertname"], one["receiver"], one["carillon"]) for one in result["differences"])
check(missing == [("Full", "pager", None), ("Lag", "pager", None)], f"exactly the firings of the lacking route are missing: {result}")
check(result["receivers"][0]["both"] == 3, "the others are notified by both")
page = shadow.get("/report").text
check(all(f"why/{one['fingerprint']}" in page for one in result["differences"]), "each difference links to Why")
print(ctl("report", url=shadow.url).stdout)
text = ctl("why", "Slow", url=shadow.url).stdout
check("would have notified at" in text and "Notified" not in text and "Delivered" not in text, f"why claims no page: {text}")
check(all("This is a shadow" in shadow.get(path).text for path in ["/", "/silences", "/why", "/status"]), "every page says what it is")
text = ctl("report", url=blind.url).stdout
check("Nothing was compared" in text and "pager" in text and not compared(blind)["differences"], f"without the log, all else works: {text}")
check("--cluster.label" in text and compared(blind)["rough"]["webhook"]["alertmanager"] >= 5, "it names the remedy, and counts from the metrics")
check("routes" in result["configurations"] and not compared(blind)["configurations"], "only the other file is called different")
check("without a login" not in shadow.log() + page, "an open Alertmanager causes no warning")

check([one["id"] for one in shadow.silences()] == [muting], "a silence keeps its id")
edits = [("POST", "/api/v2/silences", silence("a=b")), ("DELETE", f"/api/v2/silence/{muting}"), ("POST", "/api/v2/alerts", [alert("X")]),
         ("POST", "/api/v2/carillon/receivers/chat/test", {})]
check([shadow.call(*edit)[0] for edit in edits] == [403] * 4 and shadow.call("POST", "/-/reload")[0] == 200, "it refuses all but a reload")
check(original.silences() == silences and len(original.peers()) == 1, "Alertmanager's silences and members are untouched")

original.send(alert("Slow", team="web", starts=-1, ends=0), alert("Brief", ends=15))
check(wait_for(lambda: "Slow" not in shadow.alert_names(), 30), "an alert that vanishes has ended")
firing = shadow.alert_names()
original.kill()
check(wait_for(lambda: "out of date" in shadow.get("/").text, 30), "the pages say that Alertmanager does not answer")
time.sleep(15)
original.start()
assert wait_for(lambda: "out of date" not in shadow.get("/").text, 40)
check(shadow.alert_names() == firing, "no alert ends because Alertmanager was away and has restarted")
shadow.kill()
shadow.start()
check(wait_for(lambda: "did not run" in str(compared(shadow)["gaps"]), 20) and "could not be read" in str(compared(shadow)["gaps"]), "gaps are stated")
check(not unheard.requests, "no receiver has heard from a shadow")

shadow.stop()
shadow.args = [flag for flag in shadow.args if flag != of]
shadow.start()
shadow.send(alert("Lag", team="db", ends=600))
check(unheard.wait(1) and "a shadow has run here" in shadow.log(), "a real start does not use the shadow's log, and says so")
done()
