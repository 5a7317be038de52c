"""An edited matcher pages again and leaves the first incident open, as in Alertmanager. `why` must name the cause."""

import time

from lib import Hook, Server, alert, check, ctl, done, webhook

hook = Hook()
OLD = webhook(hook, route="  routes: [{matchers: [team=db], group_by: [alertname]}]")
server = Server(OLD)
server.send(alert("Down", team="db", ends=600))
assert hook.wait(1)
time.sleep(2)
server.write_config(OLD.replace("team=db", 'team=~"db|cache"'))
assert server.call("POST", "/-/reload")[0] == 200
hook.wait(2)
time.sleep(2)
server.send(alert("Down", team="db", starts=-60, ends=0))
time.sleep(6)
last = {message["groupKey"]: message["status"] for message in hook.json()}
text = ctl("why", "Down", url=server.url).stdout
print(last, text, sep="\n")
explained = "reload" in text.lower() or "configuration" in text.lower()
check("firing" not in last.values() or explained, "no incident stays open, or `why` names the change of the configuration")
done()
