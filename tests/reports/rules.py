"""Stories in which the sender is a rule of Prometheus, at a tenth of its usual times."""

import subprocess

from lib import BIN, Hook, alert, stamp
from story import Story, config

LINK = "http://127.0.0.1/graph"


class RuleStory(Story):
    """Its alerts have a generatorURL, and keep their start until `starts` is cleared."""

    def send(
        self, *instances: str, life: float | str = 24, name: str = "Down", **labels: str
    ) -> list[int]:
        """Returns each node's status. `life` is a number of seconds, or the end itself."""
        batch = []
        for instance in instances:
            start = self.starts.setdefault((name, instance), stamp(0))
            batch.append(
                alert(
                    name, starts=start, ends=life, url=LINK, instance=instance, **labels
                )
            )
        return [node.post("/api/v2/alerts", batch).status for node in self.nodes]

    def restart(self, until: float = 0) -> None:
        """Stops all nodes, and starts them at this second."""
        for node in self.nodes:
            node.stop()
        self.at(until)
        for node in self.nodes:
            node.start()


def rule_config(
    hook: Hook, wait: int = 3, interval: int = 30, repeat: int = 3600, keys: str = ""
) -> str:
    """Source goes to nobody, and inhibits Down of its instance. Times are in seconds."""
    route = f"repeat_interval: {repeat}s, routes: [{{matchers: [alertname=Source], receiver: nobody}}]"
    rules = "inhibit_rules: [{source_matchers: [alertname=Source], target_matchers: [alertname=Down], equal: [instance]}]"
    return config(hook, f"{wait}s", f"{interval}s", route=route, keys=keys, more=rules)


def budget(size: str) -> list[str]:
    """The flag that limits the memory for alerts, for a program that has it."""
    usage = subprocess.run([BIN, "--help"], capture_output=True, text=True, check=False)
    has_flag = "alerts.max-memory" in usage.stdout + usage.stderr
    return [f"--alerts.max-memory={size}"] if has_flag else []
