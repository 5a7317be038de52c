"""Each key of the web file and of the cluster's TLS file, in many spellings. What Alertmanager starts with, Carillon does."""

import os
import subprocess
import textwrap
from pathlib import Path

from lib import BIN, ROOT, Server, check, done, free_port, wait_for

subprocess.run(["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-subj", "/CN=node",
                "-keyout", "k.pem", "-out", "c.pem"], cwd=ROOT, check=True, capture_output=True)
CERT, KEY = (Path(ROOT, name).read_text().strip() for name in ("c.pem", "k.pem"))
FILES = {"cert_file": "c.pem", "key_file": "k.pem"}
TLS = {**FILES, "cert": CERT, "key": KEY, "min_version": "TLS12", "max_version": "TLS13"}
SERVER = "tls_server_config: {cert_file: c.pem, key_file: k.pem}\n"
# A flag, the text above a section's keys, the keys that it always has, and those to try.
SECTIONS = [
    ("web.config.file", "tls_server_config:", {**FILES, "client_auth_type": "RequestClientCert"}, {
        **TLS, "client_auth_type": "NoClientCert", "client_ca": CERT, "client_ca_file": "c.pem", "client_allowed_sans": ["node"],
        "cipher_suites": ["TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256"], "curve_preferences": ["X25519"], "prefer_server_cipher_suites": True}),
    ("web.config.file", "http_server_config:", {}, {"http2": True, "headers": None}),
    ("web.config.file", "http_server_config:\n  headers:", {}, {
        "Content-Security-Policy": "default-src *;\nimg-src *", "X-Frame-Options": "deny", "X-Content-Type-Options": "nosniff",
        "X-XSS-Protection": "1", "Strict-Transport-Security": "max-age=1"}),
    ("web.config.file", "basic_auth_users:", {}, {"a": "$2b$04$JoX0SuN8tFUQtHPrSIzE/egPM9Dps.gzNvkkufQR.hfb0xjgUE0u."}),
    ("web.config.file", "rate_limit:", {"interval": "1s", "burst": "9"}, {"interval": 10, "burst": 10}),
    ("web.config.file", "", {}, dict.fromkeys(["tls_server_config", "http_server_config", "basic_auth_users", "rate_limit"])),
    ("cluster.tls-config", SERVER + "tls_client_config:", FILES, TLS),
    ("cluster.tls-config", SERVER + "tls_client_config:", {}, {
        **dict.fromkeys([*FILES, "cert", "key", "ca_ref", "cert_ref", "key_ref"]),
        "ca": CERT, "ca_file": "c.pem", "server_name": "node", "insecure_skip_verify": True}),
]


def spellings(value):
    if value is None:
        return ["{}"]
    if value is True:
        return ["true", "Off", "y", "'true'", "1"]
    if isinstance(value, int):
        return ["10", "10.0", "2.5", "1e+06", "0x10", "010", "1_000", "+5", "-1", "0", "5000000000", "'10'", "1s"]
    if isinstance(value, list):
        return ["[]", f"[{value[0]}]", f"\n    - >-\n      {value[0]}"]
    blocks = [f"{style}\n{textwrap.indent(value, ' ' * 6)}" for style in ("|", "|-", ">", ">-")]
    return blocks + ([] if "\n" in value else [value, f"'{value} '"])


def refusal(program, flag):
    """The end of the log, if the program does not start."""
    server = Server("route: {receiver: r}\nreceivers: [{name: r}]", f"--{flag}={ROOT}/file.yml", program=program, wait=False,
                    cluster_port=free_port() if flag.startswith("cluster") else None)
    started = "Listening on" if program == BIN else "TLS is "
    wait_for(lambda: not server.running() or started in server.log(), 20)
    has_started = started in server.log()
    server.kill()
    return None if has_started else server.log()[-200:]


taken = 0
for flag, head, always, keys in SECTIONS:
    for key, value in keys.items():
        for spelling in ["", "~", '""', *spellings(value)]:
            others = {name: text for name, text in always.items() if name != key + "_file" or "BEGIN" not in spelling}
            Path(ROOT, "file.yml").write_text(head + "\n" + "".join(f"    {name}: {text}\n" for name, text in {**others, key: spelling}.items()))
            ours = refusal(BIN, flag)
            taken += not ours
            if ours:
                check(refusal(os.environ["CARILLON_PEER_DIR"] + "/alertmanager", flag), f"both refuse {key}: {spelling[:30]!r}: {ours!r}")
check(taken > 200, f"{taken} files start")
done()
