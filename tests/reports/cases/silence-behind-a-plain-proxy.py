"""Forms over plain HTTP behind nginx's proxy_pass or Apache's ProxyPass, which replace Host, without --web.external-url.
Browsers send no Sec-Fetch-Site there."""

import urllib.parse

from lib import Hook, Server, check, done, webhook
from page import Page


def submit(name, headers):
    """Whether the silence is saved, and the answer."""
    editor = server.get("/silences/new", filter=f"alertname={name}")
    fields = [(key, {"comment": name, "author": "me"}.get(key, value)) for key, value in Page(editor.text).fields]
    headers = {"Cookie": editor.header("Set-Cookie").split(";")[0], **headers}
    answer = server.post("/api/v2/silences/new", urllib.parse.urlencode(fields), "application/x-www-form-urlencoded", headers)
    return any(silence["comment"] == name for silence in server.silences()), answer.text


server = Server(webhook(Hook()))
outside = {"Origin": "http://alerts.example"}
check(submit("Direct", {"Origin": server.url})[0], "without a proxy the form is saved")
check(submit("Apache", {**outside, "X-Forwarded-Host": "alerts.example"})[0], "behind Apache it is saved")
check(submit("Script", {**outside, "X-Carillon-Form": "1"})[0], "behind nginx it is saved when the script sends it")
is_saved, page = submit("Nginx", outside)
check(not is_saved and "--web.external-url" in page, "without the script it looks like another site's, and the page names the flag")
done()
