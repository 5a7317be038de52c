"""The Job of deploy/kubernetes/drill."""
import yaml

from .judge import GROUP_INTERVAL, GROUP_WAIT
from .namespace import DEPLOY, Namespace, Object, output, until

NAME = "carillon-drill"


def add_route(config: Object) -> None:
    config["route"]["routes"].insert(0, {
        "matchers": ['alertname="CarillonDrill"'], "receiver": "drill", "group_by": ["drill", "number"],
        "group_wait": f"{GROUP_WAIT}s", "group_interval": f"{GROUP_INTERVAL}s", "repeat_interval": "4h"})
    config["receivers"].append({"name": "drill", "webhook_configs": [{"url": f"http://{NAME}:9099/"}]})


class Drill:
    """Only its namespace and its image differ from the shipped files."""

    def __init__(self, namespace: Namespace, image: str) -> None:
        self.namespace = namespace

        items = list(yaml.safe_load_all(output("kubectl", "kustomize", DEPLOY / "kubernetes/drill")))
        for item in items:
            item["metadata"]["namespace"] = namespace.name
        job = next(item for item in items if item["kind"] == "Job")
        job["spec"]["template"]["spec"]["containers"][0]["image"] = image

        namespace.apply(*items)
        until("the drill has started", lambda: self._state().keys() & {"running", "terminated"}, 120)

    def await_probe(self) -> bool:
        """False if the drill has ended instead."""
        until("the probe arrives", lambda: "The probe has arrived" in self.log() or not self.is_running(), 180)
        return self.is_running()

    def await_exit_code(self) -> int:
        until("the drill ends", lambda: not self.is_running())
        return self._state()["terminated"]["exitCode"]

    def is_running(self) -> bool:
        return "running" in self._state()

    def log(self) -> str:
        return output("kubectl", "-n", self.namespace.name, "logs", f"job/{NAME}")

    def _state(self) -> Object:
        # A pod that has ended may have lost its address, so `Namespace.pods` would not list it.
        pods = self.namespace.get("api/v1", f"pods?labelSelector=job-name={NAME}")["items"]
        return pods[0]["status"]["containerStatuses"][0]["state"]
