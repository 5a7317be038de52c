"""Cross-signed chains, name constraints beside a Common Name, untidy CA files, and lists of allowed names."""

import dataclasses

from certs import (
    CA,
    NAMES,
    answers,
    bundle,
    calling,
    file,
    issue,
    notify,
    serve,
    serving,
    web,
)
from lib import check, done

old, new, other = (issue(None, CA) for _ in range(3))
middle = issue(new, CA, name="middle")
crossed, host = issue(old, CA, name="middle", key=middle.key), issue(middle, NAMES)
host = dataclasses.replace(host, chain=bundle(host, middle, crossed))
limited = issue(None, CA, "nameConstraints=critical,permitted;DNS:example.net")
rows = [
    ("the first copy of an intermediate", host, new.pem, None),
    ("the second copy", host, old.pem, None),
    ("neither copy", host, other.pem, "unknown authority"),
    ("a Common Name outside the constraints", issue(limited, "subjectAltName=IP:127.0.0.1", name="a.prod"), limited.pem, None),
    ("a DNS name outside them", issue(limited, NAMES), limited.pem, "subtree"),
]
good = old.pem.read_bytes()
for what, text in (("Latin-1", b"# Z\xfcrich\n" + good), ("a cut block", good[:200] + b"\n" + good), ("tabs", good.replace(b"\n", b"\t\n"))):
    rows.append((f"a CA file with {what}", host, file(), None))
    rows[-1][2].write_bytes(text)
notify([(what, serving(own), {"ca_file": roots}, refusal) for what, own, roots, refusal in rows])
STRICT = "RequireAndVerifyClientCert"
for what, own, roots, refusal in rows:
    serve(what, host, calling(own), refusal, client_auth_type=STRICT, client_ca_file=roots)

for kind, names, own, is_admitted in (
    (STRICT, ["127.0.0.1"], host, True),
    (STRICT, ["127.0.0.2"], host, False),
    (STRICT, [], host, False),
    ("VerifyClientCertIfGiven", ["127.0.0.1"], None, False),
    ("RequestClientCert", ["127.0.0.1"], None, False),
):
    server = web(host, client_auth_type=kind, client_ca_file=old.pem, client_allowed_sans=names)
    check(server.running() and answers(server, calling(own)) == is_admitted, f"{kind} with {names}: {is_admitted}")
done()
