"""XOAUTH2: long tokens (RFC 4954, 4; eclipse-ee4j/angus-mail #201), tokens in errors, and which server gets the global token."""

import base64

from lib import Hook, Mail, Server, alert, check, done, wait_for

TOKEN = "ya29." + "0123456789abcdef" * 150
tokens = Hook(lambda _: (200, {"access_token": TOKEN, "expires_in": 3600}))


def sending(mail: Mail, *others: str) -> Server:
    entries = ", ".join(f"{{to: to@example.org, {more}}}" for more in ("", *others))
    server = Server(f"""
global:
  smtp_smarthost: {mail.address}
  smtp_from: from@example.org
  smtp_require_tls: false
  smtp_auth_username: from@example.org
  smtp_auth_oauth2: {{client_id: c, client_secret: s, token_url: '{tokens.url}/'}}
route: {{receiver: r, group_wait: 0s}}
receivers: [{{name: r, email_configs: [{entries}]}}]
""")
    server.send(alert("Down"))
    return server


common, own, relay = (Mail(auth="PLAIN XOAUTH2") for _ in range(3))
sending(common, f"smarthost: '{own.address}', auth_username: other, auth_password: own", f"smarthost: '{relay.address}'")
passwords = [mail.wait(1) and (mail.mails[0]["auth"] or {}).get("password") for mail in (common, own, relay)]
check(passwords == [TOKEN, "own", None], "only the global server gets the token")

server = sending(Mail(auth="XOAUTH2", echo=True))
check(wait_for(lambda: "Command unrecognized" in server.log(), 20), "the refusal is logged")
encoded = base64.b64encode(f"user=from@example.org\x01auth=Bearer {TOKEN}".encode()).decode()
shown = server.log() + "".join(server.get(page).text for page in ("/alerts", "/status", "/why"))
check(encoded[60:100] not in shown and TOKEN[:30] not in shown, "neither the log nor a page has the token")
done()
