"""Alerts that come and go at set seconds, and the pages that they cause."""

import json
import time

from lib import Hook, Server, alert, stamp


class Story:
    """Its seconds count from when it is made."""

    def __init__(self, hook: Hook, *nodes: Server) -> None:
        self.hook, self.nodes = hook, list(nodes)
        self.began = time.time()
        self.starts: dict[tuple[str, str], str] = {}

    def at(self, second: float) -> None:
        time.sleep(max(0, self.began + second - time.time()))

    def send(
        self, *instances: str, life: float = 240, name: str = "Down", **labels: str
    ) -> list[int]:
        """Posts as Prometheus does, and returns each node's status. A life of 0 resolves."""
        batch = []
        for instance in instances:
            start = self.starts.setdefault((name, instance), stamp(0))
            batch.append(
                alert(name, starts=start, ends=life, instance=instance, **labels)
            )
            if life == 0:
                del self.starts[name, instance]
        return [node.post("/api/v2/alerts", batch).status for node in self.nodes]

    def play(self, firings: dict[str, tuple[int, int]], until: int) -> None:
        """Posts each instance every 4 s from its first second on, and resolves it at its last."""
        for second in range(0, until + 1, 4):
            self.at(second)
            for instance, (start, end) in firings.items():
                if start <= second < end:
                    self.send(instance, life=60)
                elif end <= second < end + 4:
                    self.send(instance, life=0)

    def pages(self, instance: str, since: float = 0, path: str = "/") -> list[int]:
        """The seconds at which a message listed the instance as firing. Requests marked "refused" do not count."""
        return [
            round(request["at"] - self.began)
            for request in list(self.hook.requests)
            if request["path"] == path
            and not request.get("refused")
            and request["at"] >= self.began + since
            and instance in _firing(request["body"])
        ]


def _firing(body: str) -> list[str]:
    alerts = json.loads(body)["alerts"]
    return [one["labels"]["instance"] for one in alerts if one["status"] == "firing"]


def config(
    hook: Hook,
    wait: str = "1s",
    interval: str = "4s",
    by: str = "alertname",
    route: str = "",
    path: str = "/",
    keys: str = "",
    more: str = "",
) -> str:
    """`route` and `keys` are added to the root route and to its webhook, `more` to the end of the file."""
    return f"""
route: {{receiver: team, group_by: [{by}], group_wait: {wait}, group_interval: {interval}, {route}}}
receivers:
- name: nobody
- name: team
  webhook_configs:
  - {{url: '{hook.url}{path}', {keys}}}
{more}
"""
