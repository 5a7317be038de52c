"""A mail server defers some of ten addresses, each from its first offer. Each address gets one mail within 200 s.

Only the attempt after the first wait makes offers after a deferral, because some servers limit the offers.
A silence that begins after that wait costs no address its mail.
"""

import time
from collections import Counter

from lib import Mail, Server, alert, check, done, silence, wait_for

ADDRESSES = [f"user{index}@example.org" for index in range(10)]


class Greylisting(Mail):
    def __init__(self, delays: dict[int, int], reply: str) -> None:
        super().__init__()
        self.delays = {ADDRESSES[index]: delay for index, delay in delays.items()}
        self.reply = reply
        self.first_offers: dict[str, float] = {}
        self.attempts: list[dict[str, bool]] = []
        self.received: Counter[str] = Counter()
        self.messages = 0

    def failure(self, stage: str) -> None:
        if stage == "MAIL":
            self.attempts.append({})
        if stage == "EOM":
            self.messages += 1
            self.received.update(address for address, is_accepted in self.attempts[-1].items() if is_accepted)

    def recipient_failure(self, recipient: str) -> str | None:
        first_offer = self.first_offers.setdefault(recipient, time.time())
        is_accepted = time.time() >= first_offer + self.delays.get(recipient, 0)
        self.attempts[-1][recipient] = is_accepted
        return None if is_accepted else self.reply


mails = {
    "Greylisted": Greylisting({0: 90}, "450 4.2.0 Greylisted"),
    "ThreeDeferred": Greylisting({0: 40, 1: 30, 5: 20}, "451 Please try again later"),
    "Silenced": Greylisting({0: 40, 1: 40, 2: 40}, "451 Please try again later"),
}
routes = "".join(f"\n  - {{receiver: {name}, matchers: [alertname={name}]}}" for name in mails)
receivers = "".join(
    f"\n- {{name: {name}, email_configs: [{{to: '{', '.join(ADDRESSES)}', smarthost: '{mail.address}'}}]}}"
    for name, mail in mails.items()
)
server = Server(f"""
global: {{smtp_from: alerts@example.org, smtp_require_tls: false}}
route:
  receiver: Greylisted
  group_wait: 200ms
  routes:{routes}
receivers:{receivers}
""")
deadline = time.time() + 200
for name in mails:
    server.send(alert(name, ends=600))

time.sleep(100)
server.add_silence(silence("alertname=Silenced"))
wait_for(lambda: all(len(mail.received) == len(ADDRESSES) for mail in mails.values()), deadline - time.time())

for name, mail in mails.items():
    check(mail.received == Counter(ADDRESSES), f"{name}: each address gets one mail: {dict(mail.received)}")
    check(mail.messages == 1, f"{name}: one message is enough, since servers have quotas: {mail.messages}")

    extra = [attempt for attempt in mail.attempts if not all(list(attempt.values())[:-1])]
    allowed = 0 if name == "Greylisted" else 1
    check(len(extra) <= allowed, f"{name}: at most {allowed} attempts go on after a deferral: {extra}")
done()
