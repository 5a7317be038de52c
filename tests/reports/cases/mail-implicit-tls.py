"""Mail servers that speak TLS from the first byte: prometheus/alertmanager #4507, #766, #1378, #4818."""

from certs import issue, serving
from chats import one_receiver
from lib import Mail, Server, alert, check, done, wait_for

tls = serving(issue(None))
settings = "to: a@example.org, from: b@example.org, tls_config: {insecure_skip_verify: true}"


def sending(mail: Mail, more: str = "") -> Server:
    server = Server(one_receiver("email", f"{settings}, smarthost: '{mail.address}'{more}", "group_interval: 5m"))
    server.send(alert("Down"))
    return server


waits, hangs_up = Mail(tls=tls, implicit=True), Mail()
hangs_up.serve = lambda connection: connection.close()
servers = {"waits for a handshake": sending(waits), "hangs up": sending(hangs_up)}
for what, server in servers.items():
    check(wait_for(lambda server=server: "force_implicit_tls" in server.log(), 28), f"a server that {what}: the log names the key")
sending(waits, ", force_implicit_tls: true")
check(waits.wait(1), "with that key the mail arrives")
done()
