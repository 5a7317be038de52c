"""For each of three nodes, a TLS handshake, a mail server's greeting and a token take twice the peer timeout.
Each message has to come once, and as soon as the first node can write it."""

import time

import harness
from certs import NAMES, issue, serving
from lib import Hook, Mail, alert, check, done, wait_for

from cluster import joined

DELAY = 8
own = issue(None, NAMES)


class SlowHandshake:
    def wrap_socket(self, sock, **more):
        time.sleep(DELAY)
        return serving(own).wrap_socket(sock, **more)


class SlowGreeting(Mail):
    def serve(self, sock):
        time.sleep(DELAY)
        super().serve(sock)


def slow_token(_):
    time.sleep(DELAY)
    return {"body": {"access_token": "t", "token_type": "Bearer"}}


def counts():
    return {
        "handshake": len(encrypted.mails),
        "greeting": len(plain.mails),
        "token": len(hook.requests),
    }


encrypted = Mail(tls=SlowHandshake(), implicit=True)
plain = SlowGreeting()
hook = Hook()
tokens = harness.HttpMock(slow_token)
config = f"""
global: {{smtp_from: a@example.org, smtp_require_tls: false}}
route: {{receiver: team, group_wait: 1s}}
receivers:
- name: team
  email_configs:
  - {{to: b@example.org, smarthost: '{plain.address}'}}
  - {{to: b@example.org, smarthost: '{encrypted.address}', force_implicit_tls: true, tls_config: {{ca_file: {own.pem}}}}}
  webhook_configs:
  - url: {hook.url}
    http_config: {{oauth2: {{client_id: a, client_secret: b, token_url: '{tokens.url}'}}}}
"""
nodes = joined([config] * 3, f"--cluster.peer-timeout={DELAY // 2}s")

began = time.time()
for node in nodes:
    node.send(alert("Down"))
came = wait_for(lambda: all(counts().values()), 1 + DELAY + 3.5)
check(came, f"after {time.time() - began:.1f} s: {counts()}")

repeated = wait_for(lambda: max(counts().values()) > 1, 2 * DELAY)
check(not repeated, f"in the end: {counts()}")
done()
