"""`carillonctl migrate` approves flags and files exactly if the server starts with them, and changes nothing."""

import pathlib
import subprocess

import harness
from lib import ROOT, Hook, Server, check, ctl, done, free_port, webhook

for name, curve in (("p256", "prime256v1"), ("p521", "secp521r1")):
    command = f"openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:{curve} -nodes -keyout {name}.key -out {name}.crt -subj /CN=a"
    subprocess.run(command.split(), cwd=ROOT, check=True, capture_output=True)
hook = Hook()


def files(directory):
    return {path: path.read_bytes() for path in pathlib.Path(directory).rglob("*") if path.is_file()}


def agree(case, *flags, web=None, receiver="", storage=None):
    if web:
        pathlib.Path(ROOT, "web.yml").write_text(web)
        flags = [f"--web.config.file={ROOT}/web.yml"]
    server = Server(webhook(hook, receiver=receiver), *flags, wait=False, storage=storage)
    starts = has_started(server)
    server.kill()
    before = files(server.storage)
    status = ctl("migrate", *server.command()[1:]).returncode
    check(starts == (status == 0), f"{case}: the server {'starts' if starts else 'exits'}, migrate exits with {status}")
    check(files(server.storage) == before, "  and leaves the data as it is")
    return server


def has_started(server):
    while "Listening on" not in server.log():
        try:
            server.wait_exit(0.1)
        except harness.Fail:
            continue
        return False
    return True


used = agree("plain").storage
agree("web certificate with a P-521 key", web="tls_server_config: {cert_file: p521.crt, key_file: p521.key}")
agree("web max_version TLS11", web="tls_server_config: {cert_file: p256.crt, key_file: p256.key, min_version: TLS10, max_version: TLS11}")
agree("receiver with max_version TLS11", receiver="    http_config: {tls_config: {max_version: TLS11}}")
agree("web configuration that is not YAML", web="junk: [")
warned = ctl("migrate", *agree("receiver with its own CA", receiver=f"    http_config: {{tls_config: {{ca_file: {ROOT}/p256.crt}}}}").command()[1:])
check("note  TLS:" in warned.stdout, "  and says which TLS peers are refused")
agree("missing --cluster.tls-config", f"--cluster.listen-address=127.0.0.1:{free_port()}", f"--cluster.tls-config={ROOT}/missing.yml")
agree("external URL without a scheme", "--web.external-url=alerts.example")
agree("storage path that is a file", storage=f"{ROOT}/p256.crt")
for case, content in (("damaged database", b"junk" * 5000), ("empty database", b"")):
    pathlib.Path(used, "carillon.redb").write_bytes(content)
    agree(case, storage=used)
done()
