"""A service refuses the text, and somebody still hears of each alert.

prometheus/alertmanager #2866 (Telegram cannot read the markup), feiyu563/PrometheusAlert #378 (Feishu refuses a picture).
"""

import json

from chats import one_receiver
from lib import Hook, Server, alert, check, done, wait_for

taken: dict[str, str] = {"telegram": "", "feishu": ""}


def telegram(request: dict) -> tuple[int, dict]:
    message = json.loads(request["body"])
    if message.get("parse_mode"):
        return 400, {"ok": False, "error_code": 400, "description": "Bad Request: can't parse entities"}
    taken["telegram"] += message["text"]
    return 200, {"ok": True}


def feishu(request: dict) -> tuple[int, dict]:
    if "![" in request["body"]:
        return 200, {"code": 11246, "msg": "the card contains images but no imagekey is passed in"}
    taken["feishu"] += request["body"]
    return 200, {"code": 0}


text = "{{ .CommonLabels.alertname }} is down for {{ since (index .Alerts 0).StartsAt }} ![logo](https://example.org/l.png)"
names = [f"db-{letter}" for letter in "abcdefghijkl"]
for integration, settings, count in [
    ("telegram", f"api_url: '{Hook(telegram).url}', bot_token: '1:t', chat_id: 1, parse_mode: MarkdownV2, message: '{text}'", 12),
    ("feishu", f"webhook_url: '{Hook(feishu).url}/hook', text: '{text}'", 4),
]:
    Server(one_receiver(integration, settings, "group_interval: 5m")).send(*(alert(name, ends=600) for name in names[:count]))
    check(wait_for(lambda key=integration, count=count: all(name in taken[key] for name in names[:count]), 60), f"{integration}: all {count} groups arrive")
done()
