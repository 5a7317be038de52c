"""A P-521 authority that signs with SHA-512, and client certificates of version 1, work wherever TLS is spoken."""

import socket
import threading

from certs import CA, IS_CARILLON, NAMES, QUIET, as_json, file, issue, serving, web
from harness import HttpMock
from lib import Server, alert, check, ctl, done, free_port, silence, wait_for

root = issue(None, CA, key="P-521")
own = issue(root, NAMES, key="P-521", options="-sha512")
client = issue(root, key="P-521", options="-sha512")
TLS = {"ca_file": root.pem, "cert_file": client.pem, "key_file": client.key}
DEMAND = {"client_auth_type": "RequireAndVerifyClientCert", "client_ca_file": root.pem}
seen = set()


def mock(role):
    def answer(_):
        seen.add(role)
        return {"body": {"access_token": "t", "token_type": "Bearer"}}

    return HttpMock(answer, tls=serving(own, clients=root))


def listener(role, *protocols):
    """The address of a server that notes the first bytes after a handshake."""
    end, accepting = serving(own, clients=root), socket.create_server(("127.0.0.1", 0))
    end.set_alpn_protocols(protocols)

    def run():
        while True:
            try:
                with end.wrap_socket(accepting.accept()[0], server_side=True) as stream:
                    if stream.recv(1):
                        seen.add(role)
            except OSError:
                continue

    threading.Thread(target=run, daemon=True).start()
    return f"127.0.0.1:{accepting.getsockname()[1]}"


oauth2 = {"client_id": "a", "client_secret": "b", "token_url": mock("OAuth2").url, "tls_config": TLS}
webhooks = [
    {"url": mock("webhook").url, "http_config": {"tls_config": TLS, "oauth2": oauth2}},
    {"url": HttpMock().url, "http_config": {"tls_config": TLS, "proxy_url": mock("proxy").url}},
]
config = {
    "route": {"receiver": "a", "group_wait": "0s"},
    "receivers": [{"name": "a", "webhook_configs": webhooks}],
    "tracing": {"endpoint": listener("OTLP", "h2"), "sampling_fraction": 1, "tls_config": TLS},
    "event_recorder": {"kafka_outputs": [{"brokers": [listener("Kafka")], "topic": "t", "tls_config": TLS}]},
}
server = Server(as_json(config), "--enable-feature=event-recorder")
server.send(alert("Test"))
# Debian builds Alertmanager without a Kafka client.
for role in ["OAuth2", "webhook", "proxy", "OTLP"] + ["Kafka"] * IS_CARILLON:
    check(wait_for(lambda role=role: role in seen, 20), role)
server.kill()

server = web(own, **DEMAND)
settings = file(as_json({"tls_config": TLS}))
asked = ctl("silence", "query", f"--http.config.file={settings}", url=f"https://127.0.0.1:{server.port}")
check(asked.returncode == 0, f"the command line tool {asked.stderr}")


def node(address, peer, tls):
    sections = {"tls_server_config": {"cert_file": own.pem, "key_file": own.key, **DEMAND}, "tls_client_config": tls}
    flags = [f"--cluster.listen-address={address}", f"--cluster.peer={peer}"]
    return Server(QUIET, *flags, f"--cluster.tls-config={file(as_json(sections))}")


addresses = [f"127.0.0.1:{free_port()}" for _ in range(3)]
first, second = (node(address, addresses[0], TLS) for address in addresses[:2])
foreign = issue(issue(None, CA))
stranger = node(addresses[2], addresses[0], TLS | {"cert_file": foreign.pem, "key_file": foreign.key})
first.call("POST", "/api/v2/silences", silence("alertname=Test"))
check(wait_for(lambda: second.call("GET", "/api/v2/silences")[1], 20), "a silence reaches the other node")
check(len(stranger.status()["cluster"]["peers"]) == 1, "a node of another authority stays outside")
if IS_CARILLON:
    check(wait_for(lambda: "signed by unknown authority" in first.log(), 10), "the node that refuses says why")
done()
