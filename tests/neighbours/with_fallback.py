"""config/fallback.yml on three nodes. Prometheus raises an alert, the pager refuses its key, and Postfix takes the mail."""

import email.message
import os
import pathlib
import time

import with_mail
from harness import HttpMock, Request, Server, free_port
from place import Place, until

ROOT = pathlib.Path(__file__).resolve().parents[2]
REVOKED_KEY = "revoked-0123456789abcdef"
NEW_KEY = "new-0123456789abcdef"
GROUP_WAIT_SECONDS = 60
LATE_SECONDS_MAX = 30
# Longer than two turns of the default --cluster.peer-timeout.
DUPLICATE_WINDOW_SECONDS = 35
# The repaired pager waits for its next flush, and the fallback's "resolved" for one more at most.
FLUSH_SECONDS_MAX = 330

RULES = """
groups:
  - name: shop
    rules:
      - alert: ShopDown
        expr: up{job="shop"} == 0
        labels: {severity: critical}
        annotations: {summary: The shop does not answer}
"""


class Pager:
    """Answers as PagerDuty does, and notes when."""

    def __init__(self) -> None:
        self.refused: list[float] = []
        self.accepted: list[float] = []
        self.mock = HttpMock(self.answer)

    def answer(self, request: Request) -> dict:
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

    text = mail.get_body().get_content()
    for words in "could not be delivered to pager", "The shop does not answer", "critical", "Invalid routing key", "/why/":
        place.check(words in text, f"the text has {words!r}")
    place.check(REVOKED_KEY not in text, "the text lacks the key")


def play(place: Place) -> None:
    ports = with_mail.start(place, HttpMock(with_mail.tokens))
    pager = Pager()
    place.write("smtp-password", "s3cret")
    place.write("pagerduty-key", REVOKED_KEY)
    start_prometheus(place, place.cluster(sample(place, pager, ports["starttls"])))

    def mails(status: str) -> list[email.message.EmailMessage]:
        return [mail for mail in with_mail.inbox(place) if status in mail["Subject"]]

    assert until(lambda: pager.refused, 150), "the pager is not called"
    assert until(lambda: mails("FIRING"), 3 * GROUP_WAIT_SECONDS), "no mail comes"
    waited = time.monotonic() - pager.refused[0]
    place.check(GROUP_WAIT_SECONDS - 1 <= waited <= GROUP_WAIT_SECONDS + LATE_SECONDS_MAX, f"the mail comes {waited:.1f} s after the first refusal")
    check_content(place, mails("FIRING")[0])

    place.write("pagerduty-key", NEW_KEY)
    place.check(until(lambda: pager.accepted, FLUSH_SECONDS_MAX), "with a new key, the pager gets the alert")
    place.check(until(lambda: mails("RESOLVED"), FLUSH_SECONDS_MAX), "the fallback hears that it is over")

    time.sleep(DUPLICATE_WINDOW_SECONDS)
    counts = [len(mails("FIRING")), len(pager.accepted), len(mails("RESOLVED"))]
    place.check(counts == [1, 1, 1], f"the mail, the page and the end each come once: {counts}")
