"""The guide for three machines (deploy/systemd/README.md), word for word, on three systems with a network each."""
import contextlib
import pathlib
import ssl
import subprocess
import time

from harness.mocks import SmtpMock
from scenarios import install, manual
from system import System, boot, wait_for

GUIDE = "../deploy/systemd/README.md"
MAIL_SERVER = "192.168.10.1"
# Longer than the default --cluster.peer-timeout.
DUPLICATE_WINDOW_SECONDS = 20
NETWORKS = pathlib.Path("/run/netns")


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


def three_machines(system: System) -> None:
    with contextlib.ExitStack() as stack:
        ip("link add bridge0 up type bridge")
        stack.callback(ip, "link delete bridge0")
        ip(f"address add {MAIL_SERVER}/24 dev bridge0")
        mail = mail_server(system.packages)
        stack.callback(mail.close)
        machines = [stack.enter_context(boot(system.root, system.packages, network(stack, number))) for number in (1, 2, 3)]
        for machine in machines:
            machine.run(f"""echo {MAIL_SERVER} smtp.example.org >> /etc/hosts
                            cp mail.crt /usr/local/share/ca-certificates; update-ca-certificates; apt install procps""")
            install(machine)
        first = machines[0]
        first.run("cd /usr/share/doc/carillon\n" + manual(GUIDE, "openssl rand"), stdin="secret\n")
        first.run(f"sed -i s/:587/:{mail.port}/ ~/carillon/alertmanager.yml")
        folder = first.run("tar -C ~ -c carillon | base64")
        for machine in machines:
            machine.run("base64 -d | tar -C ~ -x", stdin=folder)
            machine.run(manual(GUIDE, "install -m 640"))
        wait_for("doctor finds no problem", lambda: first.attempt(manual(GUIDE, "doctor")).returncode == 0)

        def mails() -> list[bytes]:
            return [session["data"] for session in mail.log.all() if session["data"]]

        first.run(manual(GUIDE, "TestMail").replace("TestMail", "Watchdog"))
        first.run(manual(GUIDE, "TestMail"))
        wait_for("the test mail arrives", mails)
        first.run(manual(GUIDE, "KilledNode"))
        wait_for("the second mail arrives", lambda: len(mails()) > 1)
        time.sleep(DUPLICATE_WINDOW_SECONDS)
        test, killed = mails()
        assert b"[FIRING:1] TestMail" in test and b"alerts.example.org" in test and b"[FIRING:1] KilledNode" in killed
        first.run("systemctl show -P NRestarts carillon", "1")
        first.run(manual(GUIDE, "doctor"))
