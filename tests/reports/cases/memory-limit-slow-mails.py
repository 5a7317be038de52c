"""On a node with 512 MiB, 40,000 alerts in 200 groups go to three addresses, whose mail server takes 20 s for each mail.

Every mail arrives. The same receiver's webhook, and another team's large mail, do not wait for them.
"""

import json
import socketserver
import time

from cgroup import limits
from harness import HttpMock, SmtpMock
from lib import Mail, Server, alert, check, done, wait_for
from storm import MIB, memory, post

ALERTS, GROUPS, ADDRESSES = 40_000, 200, 3
socketserver.TCPServer.request_queue_size = 1024


class SlowRelay(SmtpMock):
    def failure(self, stage):
        if stage == "DATA":
            time.sleep(20)
        elif stage == "EOM":
            mails.append(time.time())


def pod(number, **labels):
    texts = {"summary": f"pod p-{number} is not ready"}
    labels |= {"instance": f"host-{number}", "pod": f"p-{number}", "job": "k"}
    return alert("PodNotReady", texts, ends=600, severity="warning", **labels)


mails, hooked = [], []
slow, quick = SlowRelay(), Mail()
hook = HttpMock(lambda request: hooked.append(request.at) or {})
lists = [{"to": f"list-{number}@example.org"} for number in range(ADDRESSES)]
own_mail = {"to": "db@example.org", "smarthost": quick.address}
config = {
    "global": {
        "smtp_smarthost": slow.address,
        "smtp_from": "a@example.org",
        "smtp_require_tls": False,
    },
    "route": {
        "receiver": "team",
        "group_by": ["namespace"],
        "group_wait": "10s",
        "routes": [{"matchers": ["team=db"], "receiver": "db", "group_wait": "1s"}],
    },
    "receivers": [
        {
            "name": "team",
            "email_configs": lists,
            "webhook_configs": [{"url": hook.url}],
        },
        {"name": "db", "email_configs": [own_mail]},
    ],
}
(wrap,) = limits(1, 512 * MIB)
server = Server(json.dumps(config), wrap=wrap)

for first in range(0, ALERTS, 1000):
    numbers = range(first, first + 1000)
    post(server, [pod(number, namespace=f"n{number % GROUPS}") for number in numbers])
wait_for(lambda: hooked, 30)
post(server, [pod(number, team="db") for number in range(100)])
wait_for(lambda: mails, 60)
check(len(hooked) == GROUPS, f"{len(hooked)} webhooks come before the first slow mail")
check(len(quick.mails) == 1, "and so does the other team's mail")

wait_for(lambda: len(mails) >= GROUPS * ADDRESSES or not server.running(), 150)
check(len(mails) == GROUPS * ADDRESSES, f"{len(mails)} mails arrive")
check(server.running(), f"the node lives, with a peak of {memory(server, 'VmHWM')} MiB")
done()
