"""Somebody hands back the acknowledgement of a colleague by mistake, and clicks Undo. The colleague is on it again."""
import re

from lib import Hook, Server, alert, check, done, stamp, webhook

FLAGS = ["--web.trusted-proxy=127.0.0.1", "--web.user-header=X-Forwarded-Email", "--web.groups-header=X-Forwarded-Groups",
         "--web.may-silence=sre{}", '--web.may-silence=db-oncall{team="db"}']
server = Server(webhook(Hook()), *FLAGS)
FIRST, SECOND = ({"X-Forwarded-Email": f"{name}@example.org", "X-Forwarded-Groups": "sre"} for name in ("first", "second"))
server.send(alert("DiskFull"))
status, made = server.call("POST", "/api/v2/silences", {
    "matchers": [{"name": "alertname", "value": "DiskFull", "isRegex": False}],
    "startsAt": stamp(0), "endsAt": stamp(900), "createdBy": "on-call", "comment": "ACK! disk ordered"}, FIRST)
assert status == 200, made
editor = server.get("/silences/new", headers=SECOND)
token = re.search(r'name="token" value="(\w+)', editor.text)[1]
form = {**SECOND, "Cookie": editor.header("Set-Cookie").split(";")[0], "Content-Type": "application/x-www-form-urlencoded"}
ended = server.req("POST", f"/api/v2/silence/{made['silenceID']}/expire", f"token={token}&sure=1", form)
page = server.get("/" + ended.header("Location").lstrip("./"), headers=form).text
was = re.search(r'name="was" value="([^"]+)', page)[1]
server.call("POST", "/api/v2/silences/restore", f"token={token}&was={was}", form)
authors = [each["createdBy"] for each in server.call("GET", "/api/v2/silences")[1] if each["status"]["state"] == "active"]
check(authors == ["first@example.org"], f"the author is as before: {authors}")
done()
