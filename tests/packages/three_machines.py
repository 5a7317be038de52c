"""The guide for three machines (deploy/systemd/README.md), word for word, on three systems with a network each, and a Prometheus."""
import contextlib
import json
import pathlib
import ssl
import subprocess
import time

from harness.mocks import HttpMock, Log, Request, SmtpMock
from scenarios import manual
from system import System, boot, wait_for

GUIDE = "../deploy/systemd/README.md"
MAIL_SERVER = "192.168.10.1"
# Longer than the default --cluster.peer-timeout.
DUPLICATE_WINDOW_SECONDS = 20
NETWORKS = pathlib.Path("/run/netns")
ALICES_PASSWORD = "alices-secret"
PROMETHEUS_FILES = ["alerts.yml", "carillon-ca.crt", "prometheus-password", "prometheus.yml"]


class Webhooks(HttpMock):
    """The services of the fallback and the heartbeat."""

    def __init__(self, host: str) -> None:
        self.log = Log()
        super().__init__(host=host)

    def answer(self, request: Request) -> dict[str, object]:
        self.log.add(request)
        return {}


def ip(line: str) -> None:
    subprocess.run(["ip", *line.split()], check=True)


def network(stack: contextlib.ExitStack, number: int) -> pathlib.Path:
    name = f"carillon-guide-{number}"
    ip(f"netns add {name}")
    stack.callback(ip, f"netns delete {name}")
    ip(f"link add m{number} master bridge0 up type veth peer name eth0 netns {name}")
    for line in "link set lo up", "link set eth0 up", f"address add 192.168.10.1{number}/24 dev eth0":
        ip(f"-n {name} {line}")
    return NETWORKS / name


def mail_server(folder: pathlib.Path) -> SmtpMock:
    subprocess.run(["openssl", "req", "-x509", "-noenc", "-subj", "/CN=mail", "-addext", "subjectAltName=DNS:smtp.example.org",
                    "-keyout", folder / "mail.key", "-out", folder / "mail.crt"], check=True, capture_output=True)
    tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    tls.load_cert_chain(folder / "mail.crt", folder / "mail.key")
    return SmtpMock({"starttls": True, "auth": ["PLAIN"], "users": {"alerts@example.org": "secret"}}, host=MAIL_SERVER, tls=tls)


def copy_folder(name: str, source: System, target: System) -> None:
    """In place of `scp -rp`."""
    target.run("base64 -d | tar -C ~ -x", stdin=source.run(f"tar -C ~ -c {name} | base64"))


def follow_guide(machines: list[System], prometheus: System, mail: SmtpMock, hooks: HttpMock) -> None:
    for number, machine in enumerate(machines, start=1):
        machine.run(f"""hostname am-{number}; echo {MAIL_SERVER} smtp.example.org >> /etc/hosts
                        cp mail.crt /usr/local/share/ca-certificates; update-ca-certificates""")
        machine.run(manual(GUIDE, "apt install"))

    first = machines[0]
    answers = f"secret\n{hooks.url}/fallback\n{hooks.url}/heartbeat\n" + f"{ALICES_PASSWORD}\n" * 2
    steps = [manual(GUIDE, text) for text in ("openssl rand", "openssl req", "mv prometheus.yml")]
    first.run("\n".join(["cd /usr/share/doc/carillon", *steps]), stdin=answers)
    first.run(f"sed -i s/:587/:{mail.port}/ ~/carillon/alertmanager.yml")
    copy_folder("carillon-prometheus", first, prometheus)
    for machine in machines[1:]:
        copy_folder("carillon", first, machine)

    for machine in machines:
        machine.run(manual(GUIDE, "systemctl restart"))
    wait_for("doctor finds no problem", lambda: first.attempt(manual(GUIDE, "doctor")).returncode == 0)

    # Debian's interval. With the default of 1m, an alert from before Prometheus has found the nodes is resent after 2m.
    settings = "global: {evaluation_interval: 15s}\n" + prometheus.run("cat ~/carillon-prometheus/prometheus.yml")
    prometheus.write("/etc/prometheus/prometheus.yml", settings)
    prometheus.run(manual(GUIDE, "reload prometheus"))
    first.run(manual(GUIDE, "TestMail"))


def check_and_delete_folders(machines: list[System], prometheus: System) -> None:
    """Prometheus's machine has only its own files, and no secret is open to other users."""
    assert prometheus.run("ls ~/carillon-prometheus").split() == PROMETHEUS_FILES
    for machine in *machines, prometheus:
        assert machine.run("find ~ -type f -perm /o+r ! -name '.*'") == ""
        machine.run("rm -rf ~/carillon ~/carillon-prometheus")


def check_guards(machines: list[System]) -> None:
    """Each node has started once, has its machine's name, and demands TLS and a login. No secret is open to other users."""
    for number, machine in enumerate(machines, start=1):
        assert machine.run("journalctl -o cat -u carillon | grep -c '^Started carillon'") == "1\n"
        machine.run("systemctl is-enabled carillon")
        address, login = f"192.168.10.1{number}:9093", f"-u alice:{ALICES_PASSWORD}"
        assert machine.attempt(f"curl -f {login} http://{address}/api/v2/status").returncode != 0

        # As a browser opens the link of a mail.
        curl = (f"curl -sS --cacert ~/.config/prometheus/carillon-ca.crt --connect-to ::{address} "
                "https://alerts.example.org:9093/api/v2/status")
        machine.run(curl, "Unauthorized")
        status = json.loads(machine.run(f"{curl} -f {login}"))
        assert status["cluster"]["name"] == f"am-{number}", status["cluster"]
        assert machine.run("find /etc/alertmanager ~ -type f -perm /o+r ! -name '.*'") == ""

        report = json.loads(machine.run("carillonctl cluster doctor -o json"))
        assert len(report["nodes"]) == 3 and not report["problems"] and not report["missingSafeguards"], report


def check_prometheus(prometheus: System, hooks: HttpMock) -> None:
    def value(query: str) -> list[str]:
        answer = json.loads(prometheus.run(f"curl -fsS localhost:9090/api/v1/query --data-urlencode 'query={query}'"))
        return [sample["value"][1] for sample in answer["data"]["result"]]

    def has_heartbeat() -> bool:
        return any(request.path == "/heartbeat" and b"Watchdog" in request.body for request in hooks.log.all())

    wait_for("Prometheus's Watchdog reaches the heartbeat", has_heartbeat, seconds=120)
    posted_to = 'count(sum by (instance) (alertmanager_alerts_received_total{status="firing"}) > 0)'
    wait_for("Prometheus scrapes all nodes", lambda: value(posted_to) == ["3"], seconds=120)
    errors = prometheus.run("curl -fsS localhost:9090/metrics | grep ^prometheus_notifications_errors_total.*192.168")
    assert [line.split()[-1] for line in errors.splitlines()] == ["0"] * 3, errors


def check_notifications(first: System, mail: SmtpMock, hooks: HttpMock) -> None:
    """The guide's two tests arrive once, and so does an alert whose first node is killed before it is due."""

    def mails() -> list[bytes]:
        return [session["data"] for session in mail.log.all() if session["data"]]

    def fallbacks() -> list[bytes]:
        return [request.body for request in hooks.log.all() if request.path == "/fallback"]

    wait_for("the test mail and the fallback's message arrive", lambda: mails() and fallbacks())
    first.run("carillonctl --alertmanager.url=https://192.168.10.11:9093 alert add KilledNode")
    first.run("sleep 25; systemctl kill --signal=KILL carillon")
    wait_for("the second mail arrives", lambda: len(mails()) > 1)
    time.sleep(DUPLICATE_WINDOW_SECONDS)

    test, killed = mails()
    assert b"[FIRING:1] TestMail" in test and b"https://alerts.example.org" in test and b"[FIRING:1] KilledNode" in killed
    (alarm,) = fallbacks()
    assert b"FallbackTest" in alarm
    first.run("systemctl show -P NRestarts carillon", "1")
    first.run("carillonctl cluster doctor")


def check_restore(machines: list[System]) -> None:
    """All nodes lose their state, and the manual's backup and restore on the last one bring a silence back to each."""
    *others, last = machines
    silence = last.run("carillonctl --alertmanager.url=https://192.168.10.13:9093 silence add Noisy --comment=test").strip()
    last.run("systemctl restart carillon")
    last.run(manual("operate.md", "cp -p"))

    for machine in machines:
        machine.run(manual("operate.md", "alertmanager.old"))
    last.run(manual("operate.md", "install -o"))
    last.run(manual("operate.md", "silence query"), silence)

    for machine in others:
        machine.run("systemctl start carillon")
    wait_for("doctor finds no problem", lambda: last.attempt("carillonctl cluster doctor").returncode == 0)
    for number in 1, 2:
        last.run(f"carillonctl --alertmanager.url=https://192.168.10.1{number}:9093 silence query", silence)


def three_machines(system: System) -> None:
    """`system` is Prometheus's machine."""
    with contextlib.ExitStack() as stack:
        ip("link add bridge0 up type bridge")
        stack.callback(ip, "link delete bridge0")
        ip(f"address add {MAIL_SERVER}/24 dev bridge0")
        mail, hooks = mail_server(system.packages), Webhooks(host=MAIL_SERVER)
        stack.callback(mail.close)
        stack.callback(hooks.close)
        machines = [stack.enter_context(boot(system.root, system.packages, network(stack, number))) for number in (1, 2, 3)]
        system.run("apt install prometheus procps; systemctl start prometheus")
        wait_for("Prometheus is ready", lambda: system.attempt("curl -f localhost:9090/-/ready").returncode == 0)

        try:
            follow_guide(machines, system, mail, hooks)
            check_and_delete_folders(machines, system)
            check_prometheus(system, hooks)
            check_guards(machines)
            check_notifications(machines[0], mail, hooks)
            check_restore(machines)
        except AssertionError:
            print(*(machine.run("journalctl -n 25 -o cat -u carillon") for machine in machines), sep="\n")
            raise
