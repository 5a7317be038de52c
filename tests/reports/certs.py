"""Certificates made by the `openssl` program, and both ends of TLS connections.

The scripts that use this also pass with Alertmanager as `--bin`, which is their control.
"""

import dataclasses
import itertools
import json
import pathlib
import ssl
import subprocess
import urllib.request
import warnings

import harness
from lib import BIN, ROOT, Server, alert, check, wait_for

warnings.simplefilter("ignore", DeprecationWarning)  # of TLS 1.0 and 1.1

IS_CARILLON = "carillon" in subprocess.getoutput(f"'{BIN}' --version")
NAME = "peer.example.org"
NAMES = f"subjectAltName=DNS:{NAME},IP:127.0.0.1"
CA = "basicConstraints=critical,CA:TRUE"
QUIET = "route: {receiver: a}\nreceivers: [{name: a}]\n"
_numbers = itertools.count()


def openssl(*words):
    command = ["openssl", *map(str, words)]
    return subprocess.run(command, check=True, capture_output=True, text=True).stdout


def file(text=""):
    path = pathlib.Path(ROOT, f"file{next(_numbers)}")
    path.write_text(text)
    return path


def new_key(kind):
    """`kind`: rsa:BITS, rsa-pss, ed25519, ed448, or a curve."""
    if kind.startswith("rsa:"):
        how = ["RSA", "-pkeyopt", f"rsa_keygen_bits:{kind[4:]}"]
    elif kind in ("rsa-pss", "ed25519", "ed448"):
        how = [kind]
    else:
        how = ["EC", "-pkeyopt", f"ec_paramgen_curve:{kind}"]
    return file(openssl("genpkey", "-algorithm", *how))


@dataclasses.dataclass
class Certificate:
    pem: pathlib.Path
    key: pathlib.Path
    chain: pathlib.Path  # with the intermediates
    is_root: bool


def issue(issuer, *extensions, key="P-256", name=None, options="", days=2):
    """Self-signed without an issuer; of version 1 without extensions. With `days=0` it expires within a second."""
    key = new_key(key) if isinstance(key, str) else key
    subject = f"/CN={name or next(_numbers)}"
    request = file(openssl("req", "-new", "-key", key, "-subj", subject))
    common = ["-in", request, "-days", days, "-set_serial", next(_numbers), *options.split()]
    common += ["-CA", issuer.pem, "-CAkey", issuer.key] if issuer else ["-key", key]
    listed = ["-extfile", file("\n".join(extensions))] if extensions else []
    pem = file(openssl("x509", "-req", *common, *listed))
    if not extensions and "Version: 1" not in openssl("x509", "-text", "-in", pem):
        # OpenSSL 3.2 and later write version 3 unless told.
        pem = file(openssl("req", "-x509", "-x509v1", "-config", file(), *common))
    above = issuer.chain.read_text() if issuer and not issuer.is_root else ""
    return Certificate(pem, key, file(pem.read_text() + above), not issuer)


def bundle(*certificates):
    return file("".join(certificate.pem.read_text() for certificate in certificates))


def context(side, own=None, clients=None, version=None, suites="ALL", curve=None):
    """An end that allows whatever it is not told to restrict, so that only the program refuses."""
    end = ssl.SSLContext(side)
    end.check_hostname, end.verify_mode = False, ssl.CERT_NONE
    end.set_ciphers(f"{suites}:@SECLEVEL=0")
    end.minimum_version = version or ssl.TLSVersion.TLSv1
    end.maximum_version = version or ssl.TLSVersion.TLSv1_3
    if own:
        end.load_cert_chain(own.chain, own.key)
    if clients:
        end.load_verify_locations(clients.pem)
        end.verify_mode = ssl.CERT_REQUIRED
    if curve:
        end.set_ecdh_curve(curve)
    return end


def serving(own, **limits):
    return context(ssl.PROTOCOL_TLS_SERVER, own, **limits)


def calling(own=None, **limits):
    return context(ssl.PROTOCOL_TLS_CLIENT, own, **limits)


def as_json(settings):
    return json.dumps(settings, default=str)


@dataclasses.dataclass
class Differs:
    """Alertmanager accepts it; Carillon refuses it with these words (docs/developing/rare-differences.md)."""

    words: str


def judge(what, refusal, accepted, said):
    """`refusal`: None if it must be accepted, else words of Carillon's error. `said()` gives the log."""
    if isinstance(refusal, Differs):
        refusal = refusal.words if IS_CARILLON else None
    if refusal is None:
        check(accepted, f"{what}: accepted {'' if accepted else said()[-400:]}")
    elif accepted or not IS_CARILLON:
        check(not accepted, f"{what}: refused")
    else:
        explained = wait_for(lambda: refusal in said(), 5)
        check(explained, f"{what}: refused with {refusal!r} {'' if explained else said()[-400:]}")


def notify(rows):
    """Rows of (what, the receiver's context, tls_config, refusal). Tries each as a webhook and as a mail server."""
    receivers, tries = [], []
    for what, end, settings, refusal in rows:
        log = harness.mocks.Log()
        hook = harness.HttpMock(lambda request, log=log: log.add(request) or {}, tls=end)
        webhook = {"url": hook.url, "http_config": {"tls_config": settings}}
        receivers.append({"webhook_configs": [webhook]})
        tries.append((f"webhook, {what}", log.all, refusal))
        mail = harness.SmtpMock({"starttls": True}, tls=end)
        email = {"to": "a@example.org", "from": "b@example.org", "smarthost": mail.address, "tls_config": settings}
        receivers.append({"email_configs": [email]})
        tries.append((f"mail, {what}", lambda mail=mail: [s for s in mail.log.all() if s["data"]], refusal))
    receivers = [{"name": f"r{number}x", **receiver} for number, receiver in enumerate(receivers)]
    routes = [{"receiver": receiver["name"], "continue": True} for receiver in receivers]
    route = {"receiver": "r0x", "group_wait": "0s", "routes": routes}
    server = Server(as_json({"route": route, "receivers": receivers}))
    server.send(alert("Test"))
    for receiver, (what, arrived, refusal) in zip(receivers, tries):

        def errors(name=receiver["name"]):
            return "\n".join(line for line in server.log().splitlines() if name in line and "err=" in line)

        wait_for(lambda arrived=arrived, errors=errors: arrived() or errors(), 30)
        judge(what, refusal, bool(arrived()), errors)
    server.kill()


def web(own, *flags, **settings):
    """A server with this certificate and `tls_server_config`, once it listens or has ended."""
    section = {"cert_file": own.chain, "key_file": own.key, **settings}
    config = file(as_json({"tls_server_config": section}))
    server = Server(QUIET, f"--web.config.file={config}", *flags, wait=False)
    wait_for(lambda: "TLS is enabled" in server.log() or not server.running(), 30)
    return server


def answers(server, end):
    try:
        with urllib.request.urlopen(f"https://127.0.0.1:{server.port}/-/healthy", context=end, timeout=10) as answer:
            return answer.status == 200
    except OSError:
        return False


def serve(what, own, end, refusal, **settings):
    """Tries the web server with a client's context."""
    server = web(own, **settings)
    judge(f"web server, {what}", refusal, answers(server, end), server.log)
    server.kill()
