"""The first of two nodes once needs 25 s for a connection, during a hiccup of its network. Later its path is dead.
Nothing is sent over it, so the second node has to page no later than an Alertmanager would (15 s). No `timeout` is set."""

import contextlib
import socket
import threading
import time

import harness
from certs import NAMES, issue, serving
from lib import (
    alert,
    check,
    done,
    wait_for,
)

from cluster import joined_with_urls

own, requests = issue(None, NAMES), harness.mocks.Log()
hook = harness.HttpMock(lambda request: requests.add(request) or {}, tls=serving(own))
silent = socket.create_server(("127.0.0.1", 0))


def one_late_handshake() -> None:
    connection, _ = silent.accept()
    time.sleep(25)
    with contextlib.suppress(OSError):
        serving(own).wrap_socket(connection, server_side=True).close()


threading.Thread(target=one_late_handshake, daemon=True).start()
config = f"""
route: {{receiver: team, group_wait: 1s, group_by: [alertname]}}
receivers:
- name: team
  webhook_configs: [{{url_file: url, http_config: {{tls_config: {{ca_file: {own.pem}}}}}}}]
"""
nodes = joined_with_urls(
    config, [f"https://127.0.0.1:{silent.getsockname()[1]}/", hook.url]
)
for count, name in enumerate(["DuringTheHiccup", "Later"], 1):
    began = time.time()
    for node in nodes:
        node.send(alert(name))
    came = wait_for(lambda count=count: len(requests.all()) >= count, 65)
    check(
        came and time.time() - began < 27,
        f"{name} came: {came}, after {time.time() - began:.0f} s",
    )
    time.sleep(max(0, began + 32 - time.time()) if count == 1 else 0)
done()
