"""A mail server refuses one of two recipients. Each node's Status page, the log, `doctor` and a test say so."""

from lib import Mail, Server, alert, check, ctl, done, free_port, wait_for

from cluster import wait_joined


def receiver(name):
    mail = Mail(fail=[{"stage": "rcpt", "code": 550, "text": "no such user", "times": 1}])
    return (f"{{name: {name}, email_configs: [{{to: 'a@example.org, b@example.org', from: c@example.org, require_tls: false,"
            f" smarthost: '127.0.0.1:{mail.port}'}}]}}")


config = f"route: {{receiver: team, group_wait: 1s}}\nreceivers: [{receiver('team')}, {receiver('tested')}]"
addresses = [f"127.0.0.1:{free_port()}" for _ in range(2)]
peers = [f"--cluster.peer={address}" for address in addresses]
nodes = [Server(config, f"--cluster.listen-address={own}", "--web.enable-receiver-test", *peers) for own in addresses]
wait_joined(nodes)
for node in nodes:
    node.send(alert("DiskFull"))

check(wait_for(lambda: all("no such user" in node.get("/status").text for node in nodes), 40), "each node names the refusal")
check(not any("all delivered" in node.get("/status").text for node in nodes), "none says that all was delivered")
lines = [line for node in nodes for line in node.log().splitlines() if "a recipient is refused" in line]
check(lines and "receiver=team" in lines[0], f"the log names the receiver: {lines}")
doctor = ctl("cluster", "doctor", *[node.url for node in nodes]).stdout
check('reason="recipient"' in doctor and "No problem found" not in doctor, f"doctor warns:\n{doctor}")
test = ctl("receiver", "test", "tested", url=nodes[0].url).stdout
check("no such user" in test, f"a test says so: {test}")
done()
