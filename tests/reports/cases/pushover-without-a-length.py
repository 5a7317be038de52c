"""A POST to Pushover over HTTP/1.1 needs `Content-Length` even without a body, as Go sends it, or a gateway may answer 411."""

import harness
from certs import issue, serving
from lib import Server, alert, check, done, wait_for
from pods import own_names

NAME = "api.pushover.net"


def answer(request):
    headers.append([name.lower() for name in request.headers])
    if "Content-Length" not in request.headers:
        return {"status": 411}
    return {"body": {"status": 1}}


own_names({NAME: "127.0.0.1"})
own = issue(None, f"subjectAltName=DNS:{NAME}")
headers = []
harness.HttpMock(answer, port=443, tls=serving(own))
server = Server(f"""
route: {{receiver: team, group_wait: 1s}}
receivers:
- name: team
  pushover_configs:
  - user_key: a
    token: b
    http_config: {{tls_config: {{ca_file: {own.pem}}}}}
""")

server.send(alert("Test"))
came = wait_for(lambda: headers, 20)
check(came and "content-length" in headers[0], f"the request has a length: {headers}")
done()
