"""A link in a description leads to the same page in every chat's default text."""

import html
import json
import urllib.parse

from chats import one_receiver
from lib import Hook, Server, alert, check, done

LINK = "https://kibana.example.org/app/discover#/view?_g=(a:b)&_a=logs-*&var-job=$__all"
for integration in ("googlechat", "wecom", "dingtalk", "feishu", "matrix"):
    chat = Hook(lambda _: (200, {"name": "m", "errcode": 0, "event_id": "$e"}))
    is_matrix = integration == "matrix"
    settings = f"homeserver_url: '{chat.url}', room_id: '!r:hs', access_token: t" if is_matrix else f"webhook_url: '{chat.url}/'"
    Server(one_receiver(integration, settings)).send(alert("Errors", {"description": "Details: " + LINK}))
    chat.wait(1)
    text = html.unescape(chat.json()[0]["formatted_body"]) if is_matrix else json.dumps(chat.json()[0])
    check(LINK in urllib.parse.unquote(text), integration)
done()
