"""HAProxy's plain `option httpchk` sends "OPTIONS / HTTP/1.0" and wants 2xx or 3xx. With any other answer it takes every
node out, and no alert arrives."""

import socket

from lib import Hook, Server, check, done, webhook

for prefix, targets in (("", ("/", "*")), ("/am", ("/", "*", "/am/"))):
    server = Server(webhook(Hook()), f"--web.route-prefix={prefix}", prefix=prefix)
    for target in targets:
        with socket.create_connection(("127.0.0.1", server.port), 20) as client:
            client.sendall(f"OPTIONS {target} HTTP/1.0\r\n\r\n".encode())
            status = int(client.makefile("rb").readline().split()[1])
        check(status == 200, f"prefix {prefix!r}, OPTIONS {target}: {status}")
done()
