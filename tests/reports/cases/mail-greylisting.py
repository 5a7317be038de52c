"""A mail server defers some of ten addresses, each from its first offer. All ten get the mail within 200 s.

Each attempt ends at its first deferral, as Alertmanager's does, so the mail needs no more of a server's limit of offers.
Delays that are each shorter than the wait for a deferred address lose no address, although their sum is longer.
"""

import time

from lib import Mail, Server, alert, check, done

ADDRESSES = [f"user{index}@example.org" for index in range(10)]


class Greylisting(Mail):
    def __init__(self, delays: dict[int, int], reply: str) -> None:
        super().__init__()
        self.delays = delays
        self.reply = reply
        self.first_offers: dict[int, float] = {}
        self.attempts: list[list[bool]] = []

    def failure(self, stage: str) -> str | None:
        if stage == "MAIL":
            self.attempts.append([])
        if stage != "RCPT":
            return None

        index = len(self.attempts[-1])
        first_offer = self.first_offers.setdefault(index, time.time())
        is_accepted = time.time() >= first_offer + self.delays.get(index, 0)
        self.attempts[-1].append(is_accepted)
        return None if is_accepted else self.reply


one = Greylisting({0: 90}, "450 4.2.0 Greylisted")
several = Greylisting({0: 40, 1: 30, 5: 20}, "451 Please try again later")
server = Server(f"""
global: {{smtp_from: alerts@example.org, smtp_require_tls: false}}
route: {{receiver: mail, group_wait: 200ms}}
receivers:
- name: mail
  email_configs:
  - {{to: '{", ".join(ADDRESSES)}', smarthost: '{one.address}'}}
  - {{to: '{", ".join(ADDRESSES)}', smarthost: '{several.address}'}}
""")
deadline = time.time() + 200
server.send(alert("PowerLost", ends=600))

for name, mail in (("one address is deferred", one), ("three are deferred", several)):
    has_mail = mail.wait(1, deadline - time.time())
    check(has_mail and mail.attempts[-1] == [True] * 10, f"{name}, and all get it")

    extra = [attempt for attempt in mail.attempts if not all(attempt[:-1])]
    check(not extra, f"no attempt goes on after a deferral: {extra}")
done()
