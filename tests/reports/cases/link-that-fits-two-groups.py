"""Two routes share a receiver. The Acknowledge link of the message about warnings does not tick the critical alert of the other route."""

import re

from lib import Hook, Server, alert, alone, check, done

alone()
hook = Hook(lambda request: (200, {"name": "spaces/a/messages/b"}))
server = Server(f"""
route:
  receiver: chat
  group_by: [namespace]
  group_wait: 1s
  routes: [{{matchers: [severity="critical"], repeat_interval: 1h}}]
receivers:
- {{name: chat, googlechat_configs: [{{webhook_url: '{hook.url}/'}}]}}
""")
server.send(alert("CheckoutDown", namespace="shop", severity="critical"))
assert hook.wait(1)
server.send(alert("JobFailed", namespace="shop", severity="warning"), alert("Throttled", namespace="shop", severity="info"))
assert hook.wait(2)
message = next(each["text"] for each in hook.json() if "JobFailed" in each["text"])
assert "CheckoutDown" not in message, message
page = server.call("GET", re.search(r"/silences/acknowledge[^|>\s]*", message)[0])[1]
ticked = sorted(each["labels"]["alertname"] for each in server.alerts() if re.search(each["fingerprint"] + r'"[^>]* checked', page))
check("JobFailed" in page and "Throttled" in page, "the page has the message's two alerts")
check("CheckoutDown" not in ticked, f"the critical alert of another message is not ticked: {ticked}")
done()
