"""A POST is refused before its body comes. The connection stays usable, or the answer says that it closes."""

import http.client
import time

from certs import QUIET, file
from lib import Server, check, done

web = file("basic_auth_users: {user: $2b$04$M3QVk8JbdqSuglikRSSRCe70.eo.uP.NQQ6IFVnn8L1qUITl.9up2}")
client = http.client.HTTPConnection("127.0.0.1", Server(QUIET, f"--web.config.file={web}").port, timeout=10)
for body in (b"[]", b""):
    client.request("POST", "/api/v2/alerts", headers={"Content-Length": "2"})
    time.sleep(0.1)
    client.send(body)
    answer = client.getresponse()
    answer.read()
    check(answer.status == 401 and (body or answer.will_close), f"after the body {body} comes a 401")
    client.request("GET", "/-/healthy")
    check(client.getresponse().read() == b"OK", "the next request is answered")
done()
