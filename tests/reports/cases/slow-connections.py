"""Each connection needs 6 s: at a proxy, or before the handshake of a receiver, a token server or a mail server.

prometheus/alertmanager #101, #109, grafana/alerting #517."""

import select
import socket
import socketserver
import threading
import time

import harness
from certs import NAMES, as_json, issue, serving
from lib import Mail, Server, alert, check, done, wait_for


def relay(to, is_proxy=False):
    class Handler(socketserver.StreamRequestHandler):
        def handle(self):
            while is_proxy and self.rfile.readline().strip():
                pass
            time.sleep(6)
            near = self.request
            near.sendall(b"HTTP/1.1 200 OK\r\n\r\n" * is_proxy)
            with socket.create_connection(("127.0.0.1", to.port)) as far:
                while data := (side := select.select([near, far], [], [])[0][0]).recv(65536):
                    (far if side is near else near).sendall(data)

    listener = socketserver.ThreadingTCPServer(("127.0.0.1", 0), Handler)
    listener.daemon_threads, listener.handle_error = True, lambda *_: None
    threading.Thread(target=listener.serve_forever, daemon=True).start()
    return f"127.0.0.1:{listener.server_address[1]}"


def answer(request):
    reached.setdefault(request.path, time.time() - began)
    return {"body": {"access_token": "t"}}


own, reached = issue(None, NAMES), {}
hook, mail = harness.HttpMock(answer, tls=serving(own)), Mail(tls=serving(own), implicit=True)
tls, slow = {"tls_config": {"ca_file": own.pem}}, f"https://{relay(hook)}"
oauth2 = {"client_id": "a", "client_secret": "b", "token_url": f"{slow}/token", **tls}
webhooks = [
    {"url": f"{hook.url}/proxy", "http_config": {"proxy_url": f"http://{relay(hook, True)}", **tls}},
    {"url": f"{slow}/handshake", "http_config": tls},
    {"url": f"{slow}/timeout", "http_config": tls, "timeout": "30s"},
    {"url": f"{hook.url}/oauth2", "http_config": {"oauth2": oauth2, **tls}},
]
email = {"to": "a@example.org", "from": "b@example.org", "smarthost": relay(mail), "force_implicit_tls": True, **tls}
receiver = {"name": "all", "webhook_configs": webhooks, "email_configs": [email]}
server = Server(as_json({"route": {"receiver": "all", "group_wait": "0s"}, "receivers": [receiver]}))
began = time.time()
server.send(alert("Test"))
check(wait_for(lambda: len(reached) == 5, 40), f"all webhooks are reached: {reached}")
check(reached.get("/timeout", 99) < 10, "with `timeout`, the first attempt gets through")
check(mail.wait(1), "the mail arrives")
done()
