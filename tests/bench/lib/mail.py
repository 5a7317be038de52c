"""The cost of one mail about 10,000 alerts, with the default template."""

import time

from harness import SmtpMock

from . import gen
from .host import Load
from .server import Server

ALERTS = 10_000


def mail(binary, _full):
    mailbox = SmtpMock({"extensions": ["SIZE 104857600"]})
    server = Server(binary, f"""
route: {{receiver: mail, group_wait: 1s}}
receivers:
- name: mail
  email_configs: [{{to: a@example.org, from: b@example.org, smarthost: '127.0.0.1:{mailbox.port}', require_tls: false}}]
""", ["--dispatch.start-delay=6s"])

    def delivered():
        for _ in range(600):
            if sizes := [len(session["data"]) for session in mailbox.log.all() if session["data"]]:
                return sizes[0]
            time.sleep(0.1)
        raise RuntimeError("no mail has come within a minute")

    try:
        server.wait_ready()
        with Load(server.port, 4, server.dir) as load:
            load.plan(gen.stamped(gen.alert_batches(ALERTS), 3600))
            load.go()
        server.settle()
        size, cpu = server.measure(delivered)
        yield {"case": "mail about 10k alerts", "unit": "mail", "n": 1, "cpu_us": cpu * 1e6,
               "rss_mib": server.rss(), "peak_mib": server.peak(), "mail_mib": size / 2**20}
    finally:
        server.end()
