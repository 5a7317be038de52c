"""200 teams whose webhooks hang, and one whose pager works."""

import json
import resource
import socket
import ssl
import threading
import time

from lib import Hook, Server, alert, check, wait_for

TEAMS = 200
PAGES = 5
GROUP_WAIT = 1

_, files_max = resource.getrlimit(resource.RLIMIT_NOFILE)
resource.setrlimit(resource.RLIMIT_NOFILE, (files_max, files_max))


class Deaf:
    """A server that takes connections, with the handshake of `tls` if that is given, and never answers."""

    def __init__(self, tls: ssl.SSLContext | None = None) -> None:
        self.tls = tls
        self.held: list[socket.socket] = []
        self.listener = socket.create_server(("127.0.0.1", 0), backlog=4096)
        scheme = "https" if tls else "http"
        self.url = f"{scheme}://127.0.0.1:{self.listener.getsockname()[1]}"
        for _ in range(8):
            threading.Thread(target=self.accept, daemon=True).start()

    def accept(self) -> None:
        while True:
            try:
                connection, _ = self.listener.accept()
                if self.tls:
                    connection = self.tls.wrap_socket(connection, server_side=True)
                self.held.append(connection)
            except OSError:
                time.sleep(0.01)


class BlackHole:
    """A server whose queue of connections is full, so that it drops packets as a firewall does."""

    def __init__(self) -> None:
        self.listener = socket.create_server(("127.0.0.1", 0), backlog=0)
        self.filler = socket.create_connection(self.listener.getsockname())
        self.url = f"http://127.0.0.1:{self.listener.getsockname()[1]}"


class Teams:
    """A node whose teams' webhooks are all at `url`. `wrap` is put before its command."""

    def __init__(self, url: str, wrap: tuple[str, ...], **settings: object) -> None:
        self.pager = Hook()
        hooks = {f"t{n}": {"url": f"{url}/{n}", **settings} for n in range(TEAMS)}
        hooks["pager"] = {"url": self.pager.url}

        receivers = [{"name": name, "webhook_configs": [hooks[name]]} for name in hooks]
        routes = [{"matchers": [f"team={name}"], "receiver": name} for name in hooks]
        timers = {"group_by": ["..."], "group_wait": f"{GROUP_WAIT}s"}
        config = {
            "route": {"receiver": "pager", "routes": routes, **timers},
            "receivers": [*receivers, {"name": "nobody"}],
        }
        routes.append({"matchers": ["team=nobody"], "receiver": "nobody"})
        self.server = Server(json.dumps(config), wrap=wrap)

    def post(self, team: str, groups: int, name: str = "PodNotReady") -> None:
        texts = {"description": "The pod has not been ready for 15 minutes. " * 6}
        alerts = [
            alert(name, texts, ends=900, team=team, pod=f"app-{number}")
            for number in range(groups)
        ]
        for first in range(0, groups, 500):
            self.server.post("/api/v2/alerts", alerts[first : first + 500])

    def storm(self, groups: int) -> None:
        """Reaches the teams one after the other, which lets them hold the most. The k-th gets a k-th of `groups`."""
        for number in range(TEAMS):
            own = groups // (number + 1) + 2
            self.post(f"t{number}", own)
            time.sleep(2.5 if own > 128 else 0.03)

    def check_pages(self, seconds: float) -> None:
        due = time.time() + GROUP_WAIT
        self.post("pager", PAGES, "DatabaseDown")
        wait_for(lambda: len(self.pager.requests) >= PAGES, 30)

        delays = [round(request["at"] - due, 1) for request in self.pager.requests]
        is_on_time = len(delays) == PAGES and max(delays) <= seconds
        check(is_on_time, f"another team's pages begin after {delays} s")
