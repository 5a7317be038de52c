"""The mail server is out for 6 s. An alert is due meanwhile, and ends. It is notified all the same.

Mail has send_resolved: false by default. Alertmanager retries the flush's content for a group_interval.
"""

import time

from lib import Mail, Server, alert, check, done, stamp


class Outage(Mail):
    down, refusals = True, 0

    def failure(self, stage):
        if not (self.down and stage == "MAIL"):
            return None
        self.refusals += 1
        return "451 try later"


mail = Outage()
server = Server(f"""
route: {{receiver: mail, group_wait: 200ms, group_interval: 5m}}
receivers:
- name: mail
  email_configs: [{{to: x@example.org, from: y@example.org, smarthost: '{mail.address}', require_tls: false}}]
""")
start = stamp(0)
server.send(alert("PowerLost", starts=start, ends=600))
time.sleep(4)
check(mail.refusals, "the notification was due and refused")
server.send(alert("PowerLost", starts=start, ends=0))
time.sleep(2)
mail.down = False
check(
    mail.wait(1, 40), f"mails within 40 s after the server is back: {len(mail.mails)}"
)
done()
