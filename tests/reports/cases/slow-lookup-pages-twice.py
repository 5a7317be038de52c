"""The first name server of the first node is down, so each lookup takes the resolver's usual 5 s. The other node is well.
Each page has to arrive once, as with two Alertmanagers."""

import pathlib
import socket
import struct
import threading
import time

from harness.hosts import sh
from lan import FIRST, HERE, own_lan, two_nodes
from lib import ROOT, Hook, Mail, alert, check, done
from messages import told

PRIMARY = "10.77.0.53"


def resolved(query):
    """Every name has the IPv4 address HERE, which may not be cached, and no other record."""
    question = query[12 : query.index(0, 12) + 5]
    wants_ipv4 = question[-3] == 1
    head = query[:2] + struct.pack("!5H", 0x8180, 1, wants_ipv4, 0, 0)
    record = struct.pack("!3HIH", 0xC00C, 1, 1, 0, 4) + socket.inet_aton(HERE)
    return head + question + (record if wants_ipv4 else b"")


def serve_names(address, deaf_to):
    sock = socket.socket(type=socket.SOCK_DGRAM)
    sock.bind((address, 53))
    while True:
        query, client = sock.recvfrom(999)
        if client[0] != deaf_to:
            sock.sendto(resolved(query), client)


def answer(_request):
    time.sleep(0.2)
    # Real pages are rare, so each needs a new connection.
    return 200, "ok", {"Connection": "close"}


own_lan()
sh(f"ip addr add {PRIMARY}/24 dev br0")
resolver = pathlib.Path(ROOT, "resolv.conf")
resolver.write_text(f"nameserver {PRIMARY}\nnameserver {HERE}\n")
threading.Thread(target=serve_names, args=(PRIMARY, FIRST), daemon=True).start()
threading.Thread(target=serve_names, args=(HERE, None), daemon=True).start()

hook = Hook(answer, host=HERE)
mail = Mail(host=HERE)
nodes = two_nodes(f"""
route: {{receiver: team, group_wait: 1s, group_by: [alertname]}}
receivers:
- name: team
  webhook_configs:
  - url: http://pager.test:{hook.port}/
  email_configs:
  - to: a@example.org
    from: b@example.org
    smarthost: mail.test:{mail.port}
    require_tls: false
""")

names = [f"Down{number}" for number in range(8)]
for name in names:
    for node in nodes:
        node.send(alert(name))
    time.sleep(12)
time.sleep(8)

pages = [len(told(hook, name)) for name in names]
check(set(pages) == {1}, f"webhook messages for each alert: {pages}")
subjects = [one["mail"]["Subject"] for one in mail.mails]
mails = [sum(name in subject for subject in subjects) for name in names]
check(set(mails) == {1}, f"mails for each alert: {mails}")
done()
