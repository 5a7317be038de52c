"""At 128 MiB, one group fills the budget. Four texts that list all of its alerts are cut, and still count them all."""

import json

from cgroup import limits
from lib import Hook, Mail, Server, alert, check, done
from storm import MIB, memory

TEXT = "{{ len .Alerts }} down\n{{ range .Alerts }}{{ .Labels.pod }} is down\n{{ end }}@oncall"
LONG = "{{ len .Alerts }} down\n{{ range .Alerts }}<p>{{ .Annotations.description }}</p>\n{{ end }}"
CARD = '{"text": "{{ len .Alerts }} down", "pods": [{{ range .Alerts }}"{{ .Labels.pod }}", {{ end }}""]}'


def pod(number):
    texts = {"description": f"Pod web-{number} has not been ready for 15 minutes."}
    return alert("PodDown", texts, ends=600, pod=f"web-{number}", namespace="shop")


def batch(first):
    return json.dumps([pod(first + number) for number in range(1000)]).encode()


hook = Hook(lambda _: (200, "ok"))
mail = Mail(extensions=[])
letter = {"to": "a@example.org", "from": "a@example.org", "require_tls": False}
receiver = {
    "name": "all",
    "discord_configs": [{"webhook_url": hook.url, "message": TEXT}],
    "slack_configs": [{"api_url": hook.url, "text": LONG}],
    "msteams_configs": [{"webhook_url": hook.url, "text": CARD}],
    "email_configs": [{**letter, "smarthost": mail.address, "html": LONG}],
}
route = {"receiver": "all", "group_by": ["alertname"], "group_wait": "15s"}
(wrap,) = limits(1, 128 * MIB)
server = Server(json.dumps({"route": route, "receivers": [receiver]}), wrap=wrap)

posts = (server.post("/api/v2/alerts", batch(n)) for n in range(0, 200_000, 1000))
is_full = any(answer.status == 429 for answer in posts)
check(is_full and not hook.requests, "the budget is full before the flush")

check(hook.wait(3, 60) and mail.wait(1, 30), "all four messages arrive")
check(server.running(), f"the node lives, with a peak of {memory(server, 'VmHWM')} MiB")

total = mail.mails[0]["mail"]["Subject"].split(":")[1].split("]")[0]
bodies = [request["body"] for request in hook.requests] + [mail.mails[0]["data"]]
check(all(f"{total} down" in str(body) for body in bodies), f"each says {total} down")
done()
