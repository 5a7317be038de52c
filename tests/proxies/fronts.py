"""HAProxy, nginx and Apache with the configuration of their Debian packages, and a site that says no more than it must.
Each serves the nodes at / and, with the prefix stripped, at /am."""

import contextlib
import os
import pathlib
import signal
import socket
import subprocess
import time

from harness.hosts import sh

PLACES = ["/run", "/var/log/nginx", "/var/lib/nginx", "/var/log/apache2", "/etc/nginx/sites-enabled", "/etc/apache2/sites-enabled"]


def cover_places():
    """Keeps what the proxies write, and the sites, off the machine. Needs private mounts."""
    sh(*(f"mount -t tmpfs -o mode=755 none {place}" for place in PLACES), "mkdir /run/haproxy /run/lock")


@contextlib.contextmanager
def running(command, path, site, port):
    pathlib.Path(path).write_text(site)
    with open("/run/proxy.log", "w") as log:
        process = subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=log, stderr=log, start_new_session=True)
    try:
        end = time.monotonic() + 20
        while True:
            with contextlib.suppress(OSError), socket.create_connection(("127.0.0.1", port)):
                break
            if process.poll() is not None or time.monotonic() > end:
                raise RuntimeError(f"{command[0]} does not start: {pathlib.Path('/run/proxy.log').read_text()}")
            time.sleep(0.05)
        yield port
    finally:
        with contextlib.suppress(ProcessLookupError):
            os.killpg(process.pid, signal.SIGTERM)
        process.wait()


def haproxy(addresses):
    servers = "".join(f"  server n{n} {address} check\n" for n, address in enumerate(addresses))
    site = f"listen alerts\n  bind :80\n  option httpchk\n  http-request replace-path ^/am/?(.*) /\\1\n{servers}"
    return running(["haproxy", "-db", "-f", "/etc/haproxy/haproxy.cfg", "-f", "/run/site.cfg"], "/run/site.cfg", site, 80)


def nginx_with(site, port):
    return running(["nginx", "-g", "daemon off;"], "/etc/nginx/sites-enabled/site", site, port)


def nginx(addresses, port=80, more=""):
    return nginx_with(f"""
upstream nodes {{ {" ".join(f"server {address};" for address in addresses)} }}
server {{
    listen {port};
    {more}
    location / {{ proxy_pass http://nodes; }}
    location /am {{ rewrite ^/am/?(.*) /$1 break; proxy_pass http://nodes; }}
}}
""", port)


def nginx_with_proxy_params(addresses):
    """Debian's file passes on the host without its port."""
    return nginx(addresses, 8080, "include proxy_params;")


def apache(addresses):
    modules = ["proxy", "proxy_http", "proxy_balancer", "slotmem_shm", "lbmethod_byrequests"]
    lines = [f"Include mods-available/{module}.load" for module in modules]
    lines += ["<Proxy balancer://nodes>", *(f"BalancerMember http://{address}" for address in addresses), "</Proxy>"]
    lines += ["ProxyPass /am balancer://nodes", "ProxyPass / balancer://nodes/", ""]
    return running(["apache2ctl", "-D", "FOREGROUND"], "/etc/apache2/sites-enabled/site.conf", "\n".join(lines), 80)


def oauth2_proxy(flags, users):
    """Users sign in with the password `password`, so the identity provider is never asked."""
    passwords = "".join(subprocess.check_output(["htpasswd", "-nbB", user, "password"], text=True).strip() + "\n" for user in users)
    own = ["--http-address=127.0.0.1:4180", "--provider=github", "--client-id=none", "--client-secret=none", "--email-domain=*",
           "--cookie-secure=false", f"--cookie-secret={os.urandom(16).hex()}", "--htpasswd-file=/run/htpasswd"]
    return running(["oauth2-proxy", *flags, *own], "/run/htpasswd", passwords, 4180)


FRONTS = {"haproxy": haproxy, "nginx": nginx, "nginx-proxy-params": nginx_with_proxy_params, "apache": apache}
