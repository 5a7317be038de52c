"""Versions, cipher suites and curves are those of Go's crypto/tls, towards receivers and on the web server.

Icinga/icinga-powershell-framework #771 (with an RSA certificate, Windows Server 2012 offers ECDHE only with CBC).
"""

from ssl import TLSVersion

from certs import CA, NAMES, Differs, calling, issue, notify, serve, serving
from lib import done

TLS10, TLS11, TLS12, TLS13 = TLSVersion.TLSv1, TLSVersion.TLSv1_1, TLSVersion.TLSv1_2, TLSVersion.TLSv1_3
ALGORITHMS, VERSIONS = "the peer must allow ECDHE", "compare min_version"
root = issue(None, CA)
rsa, ecdsa = issue(root, NAMES, key="rsa:2048"), issue(root, NAMES)

# What, the server's certificate, the peer's limits, the program's settings, the refusal.
rows = [
    ("TLS 1.2", rsa, {"version": TLS12}, {}, None),
    ("TLS 1.3", rsa, {"version": TLS13}, {}, None),
    ("TLS 1.1", rsa, {"version": TLS11}, {}, VERSIONS),
    ("TLS 1.0", rsa, {"version": TLS10}, {}, VERSIONS),
    ("TLS 1.0, allowed", rsa, {"version": TLS10}, {"min_version": "TLS10"}, None),
    ("TLS 1.0 with ECDSA, allowed", ecdsa, {"version": TLS10}, {"min_version": "TLS10"}, None),
    ("TLS 1.1 at most", rsa, {}, {"min_version": "TLS10", "max_version": "TLS11"}, None),
    ("TLS 1.2 below the minimum", rsa, {"version": TLS12}, {"min_version": "TLS13"}, VERSIONS),
    ("TLS 1.3 above the maximum", rsa, {"version": TLS13}, {"max_version": "TLS12"}, VERSIONS),
    ("P-521 with TLS 1.2", issue(root, NAMES, key="P-521"), {"version": TLS12}, {}, None),
    ("Ed25519 with TLS 1.2", issue(root, NAMES, key="ed25519"), {"version": TLS12}, {}, None),
]
for own, kind in ((rsa, "RSA"), (ecdsa, "ECDSA")):
    for cipher in ("AES128-GCM-SHA256", "AES256-GCM-SHA384", "CHACHA20-POLY1305", "AES128-SHA", "AES256-SHA"):
        suite = f"ECDHE-{kind}-{cipher}"
        rows.append((suite, own, {"version": TLS12, "suites": suite}, {}, None))
for suite in ("AES128-GCM-SHA256", "ECDHE-RSA-AES128-SHA256", "ECDHE-RSA-NULL-SHA", "AECDH-AES128-SHA"):
    rows.append((suite, rsa, {"version": TLS12, "suites": suite}, {}, ALGORITHMS))
for curve in ("X25519", "prime256v1", "secp384r1", "secp521r1", "X448"):
    for version in (TLS12, TLS13):
        refusal = ALGORITHMS if curve == "X448" else None
        rows.append((f"{curve} with {version.name}", rsa, {"version": version, "curve": curve}, {}, refusal))

notify([(what, serving(own, **peer), {"ca_file": root.pem, **ours}, no) for what, own, peer, ours, no in rows])
for what, own, peer, ours, refusal in rows:
    serve(what, own, calling(**peer), refusal, **ours)

CBC = {"cipher_suites": ["TLS_ECDHE_RSA_WITH_AES_128_CBC_SHA", "TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256"]}
NEW = {"cipher_suites": ["TLS_AES_128_GCM_SHA256"]}
P521 = {"curve_preferences": ["CurveP521"]}
DEMAND = {"client_auth_type": "RequireAndVerifyClientCert", "client_ca_file": root.pem}
for what, end, ours, refusal in (
    ("a listed suite", calling(version=TLS12, suites="ECDHE-RSA-AES128-SHA"), CBC, None),
    ("another suite", calling(version=TLS12, suites="ECDHE-RSA-AES256-SHA"), CBC, ALGORITHMS),
    ("TLS 1.3 beside listed suites", calling(version=TLS13), CBC, None),
    ("TLS 1.2 and only suites of 1.3", calling(version=TLS12), NEW, VERSIONS),
    ("a listed curve", calling(curve="secp521r1"), P521, None),
    ("another curve", calling(curve="prime256v1"), P521, ALGORITHMS),
    ("a client's key on another curve", calling(ecdsa, version=TLS13), P521 | DEMAND, None),
    ("the same with TLS 1.2", calling(ecdsa, version=TLS12), P521 | DEMAND, Differs("list it in curve_preferences")),
):
    serve(what, rsa, end, refusal, **ours)
done()
