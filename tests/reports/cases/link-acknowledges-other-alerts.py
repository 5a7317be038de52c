"""The Acknowledge link of a chat message offers the alerts of that message, and not those of another receiver."""
import re
import time

from lib import Hook, Server, alert, check, done

hook = Hook(lambda request: (200, {"name": "spaces/a/messages/b"}))
server = Server(f"""
route:
  receiver: chat
  group_by: [alertname]
  group_wait: 1s
  routes: [{{matchers: [team="db"], receiver: db-pager}}]
receivers:
- {{name: chat, googlechat_configs: [{{webhook_url: '{hook.url}/'}}]}}
- {{name: db-pager, webhook_configs: [{{url: '{Hook().url}/'}}]}}
""")


def link(text):
    message = next(each["text"] for each in hook.json() if text in each["text"])
    found = re.search(r"/silences/acknowledge[^|>\s]*", message[message.index(text):])
    return found and found[0]


server.send(alert("DiskFull", instance="web-1"), alert("DiskFull", instance="web-2"),
            alert("DiskFull", instance="orders-1", team="db"))
assert hook.wait(1)
time.sleep(1)
page = server.call("GET", link("DiskFull"))[1]
check("web-1" in page and "web-2" in page, "the page has the message's two alerts")
check("orders-1" not in page, "it does not offer the alert that went to db-pager")
done()
