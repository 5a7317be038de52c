"""The first of two nodes gets no answer to its TLS handshake after STARTTLS, as on a path that drops large packets.
It has sent nothing, so the second node has to mail no later than an Alertmanager would (15 s)."""

import time

from certs import issue, serving
from lan import FIRST, HERE, own_lan, two_nodes
from lib import Mail, alert, check, done


class DeafToTheFirstNode:
    def wrap_socket(self, sock, **options):
        if sock.getpeername()[0] == FIRST:
            time.sleep(600)
        return serving(own).wrap_socket(sock, **options)


own_lan()
own = issue(None, f"subjectAltName=IP:{HERE}")
mail = Mail(host=HERE, tls=DeafToTheFirstNode(), starttls=True)
nodes = two_nodes(f"""
route: {{receiver: team, group_wait: 1s, group_by: [alertname]}}
receivers:
- name: team
  email_configs:
  - to: a@example.org
    from: b@example.org
    smarthost: {mail.address}
    tls_config: {{ca_file: {own.pem}}}
""")

for count in (1, 2):
    began = time.time()
    for node in nodes:
        node.send(alert(f"Down{count}"))
    came = mail.wait(count, 72)
    seconds = time.time() - began
    check(came and seconds < 27, f"mail {count} came: {came}, after {seconds:.0f} s")
done()
