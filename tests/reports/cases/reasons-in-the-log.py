"""The log says why nothing arrives.

prometheus/alertmanager #1385 (WeChat refuses the token), canonical/loki-k8s-operator #379 (a ruler posts to API v1),
and a mail server whose 552 is not about size.
"""

from chats import one_receiver
from lib import Hook, Mail, Server, alert, check, done, wait_for


def logs(config: str, reason: str) -> Server:
    server = Server(config)
    server.send(alert("Down"))
    check(wait_for(lambda: reason in server.log(), 20), reason)
    return server


for answer in ({"errcode": 40013, "errmsg": "invalid corpid"}, {"errcode": 45009, "errmsg": "api freq out of limit"}):
    wechat = Hook(lambda _, answer=answer: (200, answer))
    logs(one_receiver("wechat", f"api_url: '{wechat.url}/', api_secret: s3cr3t, corp_id: ww1"), answer["errmsg"])

mail = Mail(fail=[{"stage": "EOM", "code": 552, "text": "5.2.2 Mailbox full", "times": -1}])
server = logs(one_receiver("email", f"to: a@b.org, from: a@b.org, smarthost: '{mail.address}', require_tls: false"), "552 5.2.2 Mailbox full")

for _ in range(20):
    server.post("/api/v1/alerts", [alert("Down")])
wait_for(lambda: "/api/v1/alerts" in server.log(), 10)
check(server.log().count("path=/api/v1/alerts") == 1, "20 posts to API v1 make one line")
done()
