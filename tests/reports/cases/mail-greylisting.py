"""A mail server greylists some of ten addresses, each from its first offer. All ten get the mail within 150 s.

With one address greylisted, the mail needs no more offers than Alertmanager makes, so a limit of offers does not lose it.
With all greylisted, their delays run side by side. Alertmanager adds them up, and takes over 300 s.
"""

import time

from lib import Mail, Server, alert, check, done

ADDRESSES = [f"user{index}@example.org" for index in range(10)]


class Greylisting(Mail):
    def __init__(self, delays: dict[int, int]) -> None:
        super().__init__()
        self.delays = delays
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
        return None if is_accepted else "450 4.2.0 Greylisted"


first = Greylisting({0: 90})
every = Greylisting(dict.fromkeys(range(10), 30))
server = Server(f"""
global: {{smtp_from: alerts@example.org, smtp_require_tls: false}}
route: {{receiver: mail, group_wait: 200ms}}
receivers:
- name: mail
  email_configs:
  - {{to: '{", ".join(ADDRESSES)}', smarthost: '{first.address}'}}
  - {{to: '{", ".join(ADDRESSES)}', smarthost: '{every.address}'}}
""")
deadline = time.time() + 150
server.send(alert("PowerLost", ends=600))

for name, mail in (("the first is greylisted", first), ("all are greylisted", every)):
    has_mail = mail.wait(1, deadline - time.time())
    check(has_mail and mail.attempts[-1] == [True] * 10, f"{name}, and all get it")

offers = [len(attempt) for attempt in first.attempts[:-1]]
check(set(offers) == {1}, f"each deferred attempt offers one address: {offers}")
done()
