"""A sender that lacks `scheme: https` gets the reason, as from Alertmanager."""

import subprocess
from pathlib import Path

from lib import ROOT, Hook, Server, alert, check, done, wait_for, webhook

subprocess.run(["openssl", "req", "-x509", "-newkey", "rsa:2048", "-nodes", "-subj", "/CN=node", "-keyout", "k.pem", "-out", "c.pem"],
               cwd=ROOT, check=True, capture_output=True)
Path(ROOT, "web.yml").write_text("tls_server_config: {cert_file: c.pem, key_file: k.pem}")
server = Server(webhook(Hook()), f"--web.config.file={ROOT}/web.yml", wait=False)
wait_for(lambda: "Listening on" in server.log(), 20)
answer = server.call("POST", "/api/v2/alerts", [alert("Down")] * 100)
check(answer == (400, "Client sent an HTTP request to an HTTPS server.\n"), f"the answer is {answer}")
check(wait_for(lambda: "HTTPS server" in server.log(), 5), "the log has it too")
done()
