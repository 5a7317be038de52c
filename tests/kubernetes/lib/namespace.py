"""A namespace of the cluster that `cluster DIR run` has entered, and a timeline of what was done in it."""
import contextlib
import json
import os
import pathlib
import secrets
import ssl
import subprocess
import threading
import time
import urllib.request
from collections.abc import Callable
from typing import Any

SUITE = pathlib.Path(__file__).resolve().parent.parent
DEPLOY = SUITE.parent.parent / "deploy"
STATE = pathlib.Path(os.environ.get("KUBECONFIG", ".")).parent
HUB = os.environ.get("CLUSTER_HUB", "")
Object = dict[str, Any]


def resource(kind: str, name: str, api: str = "v1", **fields: Any) -> Object:
    return {"apiVersion": api, "kind": kind, "metadata": {"name": name}, **fields}


def host_port(host: str, port: int) -> str:
    return f"[{host}]:{port}" if ":" in host else f"{host}:{port}"


def output(*arguments: str | pathlib.Path, stdin: str = "") -> str:
    result = subprocess.run(arguments, input=stdin, capture_output=True, text=True, check=False)
    if result.returncode:
        raise RuntimeError(f"{' '.join(map(str, arguments))}: {result.stderr}")
    return result.stdout


def cluster(*arguments: str) -> list[str]:
    """The command line of `cluster` for this cluster."""
    return [str(SUITE / "cluster"), str(STATE.parent), *arguments]


def until(what: str, condition: Callable[[], object], seconds: int = 600) -> None:
    end = time.time() + seconds
    while time.time() < end:
        with contextlib.suppress(OSError, LookupError):
            if condition():
                return
        time.sleep(2)
    raise RuntimeError(f"not within {seconds} s: {what}")


class Namespace:
    def __init__(self, prefix: str, out: pathlib.Path) -> None:
        self.name, self.out, self.begun = f"{prefix}-{secrets.token_hex(2)}", out, time.time()
        out.mkdir(parents=True)
        self._tls = ssl.create_default_context(cafile=STATE / "crt")
        self._token = (STATE / "tokens").read_text().split(",")[0]
        self._closed, self._logs = threading.Event(), {}
        self.kubectl("create", "namespace", self.name)
        self._follower = threading.Thread(target=self._follow_logs, daemon=True)
        self._follower.start()

    def note(self, text: str) -> None:
        with open(self.out / "timeline", "a") as file:
            print(f"{time.strftime('%T')} {time.time() - self.begun:4.0f} {text}", file=file)

    def kubectl(self, *arguments: str, stdin: str = "") -> str:
        self.note("kubectl " + " ".join(arguments)[:160])
        return output("kubectl", "-n", self.name, *arguments, stdin=stdin)

    def apply(self, *items: Object) -> None:
        # Without validation kubectl spares the CPU time for schemas.
        self.kubectl("apply", "--server-side", "--force-conflicts", "--validate=false", "-f", "-",
                     stdin=json.dumps({"apiVersion": "v1", "kind": "List", "items": items}))

    def get(self, api: str, path: str) -> Object:
        """Cheaper than kubectl."""
        request = urllib.request.Request(f"https://{host_port(HUB, 6443)}/{api}/namespaces/{self.name}/{path}",
                                         headers={"Authorization": f"Bearer {self._token}"})
        with urllib.request.urlopen(request, timeout=30, context=self._tls) as response:
            return json.load(response)

    def pods(self, prefix: str) -> list[Object]:
        """Those that have an address and are not being deleted, by name."""
        found = [pod for pod in self.get("api/v1", "pods?resourceVersion=0")["items"]
                 if pod["metadata"]["name"].startswith(prefix) and "podIP" in pod["status"]
                 and "deletionTimestamp" not in pod["metadata"]]
        return sorted(found, key=lambda pod: pod["metadata"]["name"])

    def _follow_logs(self) -> None:
        """Keeps the logs on the nodes' disks open, because they are deleted with their pods."""
        while not self._closed.wait(1):
            for node in STATE.glob("node-?"):
                with contextlib.suppress(OSError):
                    for path in node.glob(f"log/pods/{self.name}_*/*/*.log"):
                        if path not in self._logs:
                            self._logs[path] = path.open(errors="replace")

    def close(self) -> None:
        self._closed.set()
        self._follower.join()
        lines = []
        for path, file in self._logs.items():
            with file:
                lines += [line.replace(" stderr F ", f" {path.parts[-3].split('_')[1]} ", 1) for line in file]
        (self.out / "logs").write_text("".join(sorted(lines)))
        # The namespace stays: its deletion asks for every kind of resource, again and again.
        self.kubectl("delete", "statefulsets,jobs,pods,services,poddisruptionbudgets", "--all", "--wait=false")
