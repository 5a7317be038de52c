"""`insecure_skip_verify` skips verification, and the kinds of `client_auth_type` check what they name.

rustls/webpki #29 (a mail relay with a certificate of version 1, as `openssl x509 -req` makes before OpenSSL 3.2).
"""

import time

from certs import (
    CA,
    IS_CARILLON,
    NAME,
    NAMES,
    answers,
    calling,
    issue,
    notify,
    serve,
    serving,
    web,
)
from lib import check, done

root = issue(None, CA)
plain = issue(root, NAMES)
unverifiable = {
    "version 1, self-signed": issue(None, key="rsa:2048"),
    "RSA with 1,024 bits": issue(None, NAMES, key="rsa:1024"),
    "expired": issue(root, NAMES, days=0),
    "an unknown critical extension": issue(root, NAMES, "1.2.3.4=critical,ASN1:NULL"),
}
time.sleep(1.1)
notify([(what, serving(own), {"insecure_skip_verify": True}, None) for what, own in unverifiable.items()])
for what, own in unverifiable.items():
    serve(f"any client, {what}", plain, calling(own), None, client_auth_type="RequireAnyClientCert")

stranger, MISSING, UNKNOWN = issue(None, NAMES), "didn't provide a certificate", "unknown authority"
for kind, without, foreign in (
    ("RequestClientCert", None, None),
    ("RequireAnyClientCert", MISSING, None),
    ("VerifyClientCertIfGiven", None, UNKNOWN),
    ("RequireAndVerifyClientCert", MISSING, UNKNOWN),
):
    demand = {"client_auth_type": kind, "client_ca_file": root.pem}
    serve(f"{kind}, no certificate", plain, calling(), without, **demand)
    serve(f"{kind}, a stranger", plain, calling(stranger), foreign, **demand)
for allowed, refusal in ((NAME, None), ("127.0.0.1", None), ("other.example.org", "could not find allowed SANs")):
    serve(f"only for {allowed}", plain, calling(plain), refusal, **demand, client_allowed_sans=[allowed])

if IS_CARILLON:
    server = web(plain, **demand)
    seen = [answers(server, calling(stranger)) for _ in range(20)]
    server.stop()
    lines = [line for line in server.log().splitlines() if "TLS handshake error" in line]
    check(not any(seen) and len(lines) == 1 and "level=WARN" in lines[0], f"20 refusals are one warning: {lines}")
done()
