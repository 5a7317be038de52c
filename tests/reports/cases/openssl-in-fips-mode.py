"""With Debian 13's OpenSSL in FIPS mode, a receiver is notified and the web server answers. The packages are fetched once."""

import subprocess
from pathlib import Path

import harness
from certs import NAMES, answers, calling, file, issue, serving
from harness.compiled import target
from lib import Server, alert, check, done, wait_for, webhook

system = target() / "tools" / "fips"
if not (system / "usr/bin/openssl").exists():
    packages = ["openssl", "openssl-provider-fips", "libssl3t64", "libzstd1", "libc6"]
    subprocess.run([Path(__file__).parents[2] / "fetch-debian", system, "trixie", *packages], check=True)
loader = next(system.glob("usr/lib/*/ld-linux-*"))
wrap, modules, module = (str(loader), "--library-path", str(loader.parent)), loader.with_name("ossl-modules"), file()
subprocess.run([*wrap, system / "usr/bin/openssl", "fipsinstall", "-quiet", "-module", modules / "fips.so", "-out", module], check=True)
settings = file(f"""openssl_conf=init
.include {module}
[init]
providers=providers
alg_section=algorithms
[providers]
fips=fips_sect
base=base
[base]
activate=1
[algorithms]
default_properties=fips=yes
""")
fips = {"wrap": wrap, "env": {"OPENSSL_CONF": str(settings), "OPENSSL_MODULES": str(modules)}}
own, requests = issue(None, NAMES), []
hook = harness.HttpMock(lambda request: requests.append(request) or {}, tls=serving(own))
config = webhook(hook, receiver=f"    http_config: {{tls_config: {{ca_file: {own.pem}}}}}")
Server(config, **fips).send(alert("Test"))
check(wait_for(lambda: requests, 15), "the receiver is notified")
web = file(f"tls_server_config: {{cert_file: {own.pem}, key_file: {own.key}}}")
server = Server(config, f"--web.config.file={web}", wait=False, **fips)
check(wait_for(lambda: answers(server, calling()), 15), "the web server answers over TLS")
done()
