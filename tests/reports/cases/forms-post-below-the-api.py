"""A proxy may guard /api/v2/silence. No form changes a silence at another address.

prymitive/karma #1347."""

import re
from urllib.parse import urlencode, urljoin

from lib import Hook, Server, alert, check, done, silence, webhook

server = Server(webhook(Hook()))
server.send(alert("Disk"), alert("Other"), alert("Third"))
known = server.add_silence(silence("alertname=Other"))
pages = ["/", "/silences", "/silences/new", f"/silences/{known}/edit", f"/silences/{known}/expire", "/silences/acknowledge?filter=alertname%3DDisk"]
for page in pages + ["/why/" + one["fingerprint"] for one in server.alerts()]:
    actions = [urljoin(page, to) for to in re.findall(r'(?:formaction|method="post" action)="([^"]+)"', server.get(page).text)]
    check(actions and all(to.startswith("/api/v2/silence") for to in actions), f"{page} posts to {actions}")

editor = server.get("/silences/new")
form = urlencode({"token": re.search(r'name="token" value="(\w+)"', editor.text)[1]})
headers = {"Cookie": editor.header("Set-Cookie").split(";")[0], "Content-Type": "application/x-www-form-urlencoded"}
old = f"/silences/expire?id={known}"
answer = server.req("POST", old, form, headers)
check(answer.status == 404 and server.silence(known)["status"]["state"] == "active", "the page's own address refuses the form")
server.req("POST", f"/api/v2/silence/selected/expire?id={known}", form, headers)
check(server.silence(known)["status"]["state"] == "expired", "the address below the API takes the same form")
done()
