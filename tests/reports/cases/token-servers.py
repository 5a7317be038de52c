"""OAuth2 token servers that bend the RFC, and that Alertmanager works with. After prometheus/alertmanager #2735."""

import base64

from lib import Hook, Server, alert, check, done, webhook

TOKEN, REFUSAL = {"access_token": "t"}, {"error": "invalid_client"}
BASIC = "Basic " + base64.b64encode(b"pager:ab~cd").decode()
SERVERS = {
    "does not decode Basic": lambda request: (200, TOKEN) if BASIC in request["headers"].values() else (401, REFUSAL),
    "refuses Basic with status 200": lambda request: (200, TOKEN if "client_secret=" in request["body"] else REFUSAL),
    "writes capitals": lambda _: (200, {"Access_Token": "t"}),
}
for what, answer in SERVERS.items():
    hook, login = Hook(), f"client_id: pager, client_secret: ab~cd, token_url: '{Hook(answer).url}'"
    Server(webhook(hook, receiver=f"    http_config: {{oauth2: {{{login}}}}}")).send(alert("Test"))
    check(hook.wait(1, 10), f"notified with a token server that {what}")
done()
