"""A mail server defers some of ten addresses, each from its first offer, as greylisting does.

The accepted addresses get the mail at once. Each deferred one gets it once, within a round of offers after its delay,
although the alert is silenced and the configuration is reloaded meanwhile. An address that stays deferred is named in
the log and counted when the group's next mail replaces its own, and so is one that still waits at the shutdown.
"""

import time
from collections import Counter

from lib import Mail, Server, alert, check, done, silence, stamp, wait_for

ADDRESSES = [f"user{index}@example.org" for index in range(10)]
GIVEN_UP = 'alertmanager_notifications_degraded_total{integration="email",reason="recipient"}'


class Greylisting(Mail):
    def __init__(self, delays: dict[int, int], reply: str) -> None:
        super().__init__()
        self.delays = {ADDRESSES[index]: delay for index, delay in delays.items()}
        self.reply = reply
        self.first_offers: dict[str, float] = {}
        self.attempts: list[dict[str, bool]] = []
        self.received: Counter[str] = Counter()

    def failure(self, stage: str) -> None:
        if stage == "MAIL":
            self.attempts.append({})
        if stage == "EOM":
            self.received.update(address for address, is_accepted in self.attempts[-1].items() if is_accepted)

    def recipient_failure(self, recipient: str) -> str | None:
        first_offer = self.first_offers.setdefault(recipient, time.time())
        is_accepted = time.time() >= first_offer + self.delays.get(recipient, 0)
        self.attempts[-1][recipient] = is_accepted
        return None if is_accepted else self.reply


def given_up() -> list[str]:
    return [line for line in server.log().splitlines() if "never got the mail" in line]


passing = {
    "Greylisted": Greylisting({0: 50}, "450 4.2.0 Greylisted"),
    "ThreeDeferred": Greylisting({0: 40, 1: 25, 5: 20}, "451 Please try again later"),
    "Silenced": Greylisting({0: 40, 1: 40, 2: 40}, "452 4.2.2 Mailbox full"),
}
lasting = Greylisting({3: 9999}, "451 4.3.0 Temporary lookup failure")
mails = {**passing, "Lasting": lasting}

routes = "".join(f"\n  - {{receiver: {name}, matchers: [alertname={name}]}}" for name in mails)
to = ", ".join(ADDRESSES)
receivers = "".join(
    f"\n- {{name: {name}, email_configs: [{{to: '{to}', smarthost: '{mail.address}', send_resolved: true}}]}}"
    for name, mail in mails.items()
)
server = Server(f"""
global: {{smtp_from: alerts@example.org, smtp_require_tls: false}}
route:
  receiver: Greylisted
  group_wait: 200ms
  group_interval: 10s
  routes:{routes}
receivers:{receivers}
""")
start = stamp(0)
for name in mails:
    server.send(alert(name, starts=start, ends=600))

time.sleep(8)
for name, mail in mails.items():
    accepted = set(ADDRESSES) - set(mail.delays)
    check(mail.received == Counter(accepted), f"{name}: the accepted addresses get the mail at once")

server.add_silence(silence("alertname=Silenced"))
server.reload()
server.send(alert("Lasting", starts=start, ends=0))
wait_for(lambda: all(len(mail.received) == len(ADDRESSES) for mail in passing.values()), 70)
time.sleep(3)

for name, mail in passing.items():
    check(mail.received == Counter(ADDRESSES), f"{name}: each address gets one mail: {dict(mail.received)}")
    check(len(mail.attempts) <= 3, f"{name}: one connection a round: {mail.attempts}")

check(len(given_up()) == 1 and ADDRESSES[3] in given_up()[0], f"the log names the lost address: {given_up()}")
check(f"{GIVEN_UP} 1\n" in server.call("GET", "/metrics")[1], "only the mail that never arrived is counted")
server.stop()
check(len(given_up()) == 2 and "shuts down" in given_up()[1], f"the log names it at the shutdown: {given_up()}")
done()
