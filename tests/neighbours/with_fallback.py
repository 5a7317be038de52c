"""config/fallback.yml on three nodes. Prometheus raises alerts, the pager refuses or hangs, and Postfix takes the mails."""

import email.message
import os
import pathlib
import threading
import time

import with_mail
from harness import HttpMock, Request, Server, free_port
from place import Place, until

ROOT = pathlib.Path(__file__).resolve().parents[2]
REVOKED_KEY = "revoked-0123456789abcdef"
NEW_KEY = "new-0123456789abcdef"
GROUP_WAIT_SECONDS = 45
LATE_SECONDS_MAX = 30
GOAL_SECONDS = 120
# The further alert joins the hanging group long before its next flush, from which the wait for an answer would count.
# So it is reported when an attempt that carries it is cut off: a peer's, or at the latest the second, after 180 s.
FURTHER_SECONDS_MAX = 240
# The repaired pager waits for its next flush.
FLUSH_SECONDS_MAX = 330
# Longer than two turns of the default --cluster.peer-timeout.
DUPLICATE_WINDOW_SECONDS = 35

RULES = """
groups:
  - name: shop
    rules:
      - alert: ShopDown
        expr: up{job="shop"} == 0
        labels: {severity: critical}
        annotations: {summary: The shop does not answer}
      - alert: QueueFull
        expr: vector(1)
        labels: {severity: critical, queue: first}
      - alert: QueueFull
        expr: vector(1)
        for: 70s
        labels: {severity: critical, queue: further}
      - alert: Watchdog
        expr: vector(1)
"""


class Pager:
    """Answers as PagerDuty does, and notes when. Requests about QueueFull hang."""

    def __init__(self) -> None:
        self.refused: list[float] = []
        self.accepted: list[float] = []
        self.hanging: list[float] = []
        self.released = threading.Event()
        self.mock = HttpMock(self.answer)

    def answer(self, request: Request) -> dict:
        if "QueueFull" in request.json["payload"]["summary"]:
            self.hanging.append(time.monotonic())
            self.released.wait()
            return {"status": 503}

        if request.json["routing_key"] != NEW_KEY:
            self.refused.append(time.monotonic())
            return {"status": 400, "body": "Invalid routing key"}

        self.accepted.append(time.monotonic())
        return {"status": 202}


def sample(place: Place, pager: Pager, mail_port: int) -> str:
    """Only addresses, paths and the trusted certificate differ from the shipped file."""
    text = (ROOT / "config/fallback.yml").read_text()
    text = text.replace("/etc/alertmanager", str(place.dir))
    text = text.replace("smtp.example.org:587", f"127.0.0.1:{mail_port}")
    return text.replace("global:\n", f"global:\n  pagerduty_url: {pager.mock.url}\n  smtp_tls_config: {{ca_file: {place.dir}/cert}}\n")


def start_prometheus(place: Place, nodes: list[Server]) -> None:
    targets = [f"127.0.0.1:{node.port}" for node in nodes]
    place.write("rules.yml", RULES)
    place.write("prometheus.yml", f"""
global: {{scrape_interval: 5s, evaluation_interval: 5s}}
rule_files: [rules.yml]
alerting: {{alertmanagers: [{{static_configs: [{{targets: {targets}}}]}}]}}
scrape_configs: [{{job_name: shop, static_configs: [{{targets: ['127.0.0.1:{free_port()}']}}]}}]
""")

    tools = pathlib.Path(os.environ.get("CARILLON_PEER_DIR", ROOT / "target/tools/alertmanager")).absolute()
    port = free_port()
    place.start(tools / "prometheus", "--config.file=prometheus.yml", "--storage.tsdb.path=tsdb", f"--web.listen-address=127.0.0.1:{port}", port=port)


def check_content(place: Place, mail: email.message.EmailMessage) -> None:
    place.check("ShopDown" in mail["Subject"], f"the subject names the alert: {mail['Subject']}")
    place.check(mail.get_body(["html"]) is None, "the mail has no HTML")

    text = mail.get_body().get_content()
    print(text, flush=True)
    for words in "could not be delivered to pager", "The shop does not answer", "critical", "Invalid routing key", "/why/":
        place.check(words in text, f"the text has {words!r}")
    place.check(REVOKED_KEY not in text, "the text lacks the key")


def play(place: Place) -> None:
    ports = with_mail.start(place, HttpMock(with_mail.tokens))
    pager = Pager()
    place.write("smtp-password", "s3cret")
    place.write("pagerduty-key", REVOKED_KEY)
    beats: list[Request] = []
    heartbeat = HttpMock(lambda request: beats.append(request) or {})
    place.write("heartbeat-url", heartbeat.url)
    place.write("slack-url", heartbeat.url)
    start_prometheus(place, place.cluster(sample(place, pager, ports["starttls"])))

    def mails(words: str) -> list[email.message.EmailMessage]:
        return [mail for mail in with_mail.inbox(place) if words in mail.get_body().get_content()]

    def seconds_until_mail(words: str, first_attempt: float) -> float:
        assert until(lambda: mails(words), FLUSH_SECONDS_MAX), f"no mail has {words}"
        return time.monotonic() - first_attempt

    assert until(lambda: pager.refused and pager.hanging, 150), "the pager is not called"
    waited = seconds_until_mail("ShopDown", pager.refused[0])
    place.check(GROUP_WAIT_SECONDS - 1 <= waited <= GROUP_WAIT_SECONDS + LATE_SECONDS_MAX, f"the mail comes {waited:.1f} s after the first refusal")
    check_content(place, mails("ShopDown")[0])
    place.write("pagerduty-key", NEW_KEY)

    waited = seconds_until_mail('queue="first"', pager.hanging[0])
    place.check(waited <= GOAL_SECONDS, f"the mail comes {waited:.1f} s after the request that hangs")
    waited = seconds_until_mail('queue="further"', pager.hanging[0])
    place.check(waited <= FURTHER_SECONDS_MAX, f"the mail about a further alert comes {waited:.1f} s after that request")

    place.check(until(lambda: pager.accepted, FLUSH_SECONDS_MAX), "with a new key, the pager gets the alert")
    time.sleep(DUPLICATE_WINDOW_SECONDS)
    pager.released.set()

    counts = [len(with_mail.inbox(place)), len(pager.accepted)]
    place.check(counts == [3, 1], f"each of three alerts has one mail, and the page comes once: {counts}")
    place.check(len(beats) >= 3, f"the heartbeat was called {len(beats)} times")
