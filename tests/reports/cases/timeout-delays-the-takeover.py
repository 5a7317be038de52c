"""The first of two nodes cannot connect to the receiver: its TLS handshake gets no answer. The webhook has `timeout: 1m`.
Nothing was sent, so the second node has to page no later than an Alertmanager would (15 s)."""

import socket
import time

import harness
from certs import NAMES, issue, serving
from lib import alert, check, done, wait_for

from cluster import joined_with_urls

own, requests = issue(None, NAMES), harness.mocks.Log()
hook = harness.HttpMock(lambda request: requests.add(request) or {}, tls=serving(own))
silent = socket.create_server(("127.0.0.1", 0))
config = f"""
route: {{receiver: team, group_wait: 1s}}
receivers:
- name: team
  webhook_configs: [{{url_file: url, timeout: 1m, http_config: {{tls_config: {{ca_file: {own.pem}}}}}}}]
"""
nodes = joined_with_urls(
    config, [f"https://127.0.0.1:{silent.getsockname()[1]}/", hook.url]
)
began = time.time()
for node in nodes:
    node.send(alert("Test"))
came = wait_for(requests.all, 75)
check(
    came and time.time() - began < 27,
    f"the page came: {came}, after {time.time() - began:.0f} s",
)
done()
