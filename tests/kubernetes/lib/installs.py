"""The three ways to install: kustomize, the community chart, and the Prometheus operator's StatefulSet."""
import base64
import gzip
import json
import secrets
import shutil
import time
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from typing import Any

import yaml
from harness import Response, request

from .namespace import DEPLOY, Namespace, Object, output, resource, until

SECRET_FLAG = "--cluster.secret-file=/etc/alertmanager/secrets/carillon-cluster/secret"
EXTRA_FILE = "/etc/alertmanager/secrets/carillon-extra/extra.yml"
EXTRA_FLAG = f"--config.extra-file={EXTRA_FILE}"
LOGIN = {"username": "alice", "password": "secret"}
LOGIN_HEADER = "Basic " + base64.b64encode("{username}:{password}".format_map(LOGIN).encode()).decode()
PASSWORD_HASH = "$2y$04$njfuQHLdkMPSE4sFIYohtO8OyhACYpjhuUsbK92EmOAfDbgBwcRd6"


@dataclass(frozen=True)
class Program:
    name: str
    image: str
    help: str

    def knows(self, flag: str) -> bool:
        name = flag.removeprefix("--").split("=")[0]
        return f"--{name}=" in self.help or f"--[no-]{name}" in self.help


class Install:
    """A StatefulSet and its Service. `deploy` creates or changes them, and waits for the rollout."""

    name = service = ""
    has_login = False
    changes: Sequence[Callable[[Object], object]] = ()  # Each edits the StatefulSet's spec, except in the chart.

    def __init__(self, namespace: Namespace, program: Program, config: Object) -> None:
        self.namespace, self.program, self.config = namespace, program, config
        self.before_rollout: Callable[[], None] = lambda: None

    def deploy(self) -> None:
        raise NotImplementedError

    def peer_name(self, pod: Object) -> str:
        """The name in --cluster.peer that resolves to the pod's address."""
        raise NotImplementedError

    def set_secret(self, *lines: str) -> None:
        self.namespace.apply(resource("Secret", "carillon-cluster", stringData={"secret": "\n".join(lines)}))

    def pods(self) -> list[Object]:
        # The name of the drill's pod begins like theirs.
        found = self.namespace.pods(self.name)
        return [pod for pod in found if "statefulset.kubernetes.io/pod-name" in pod["metadata"]["labels"]]

    def call(self, pod: Object, path: str, body: Any = None, timeout: float = 5) -> Response:
        """GET, or POST if there is a body."""
        prefix = pod["metadata"].get("annotations", {}).get("carillon/route-prefix", "").rstrip("/")
        headers = {"Content-Type": "application/json"} | ({"Authorization": LOGIN_HEADER} if self.has_login else {})
        return request(pod["status"]["podIP"], 9093, "GET" if body is None else "POST", prefix + path, body, headers, timeout)

    def look(self) -> None:
        """Notes how each pod sees the cluster."""
        for pod in self.pods():
            try:
                status = self.call(pod, "/api/v2/status").json()
                view = status["cluster"]
                members = sorted(f"{member['name']}={member.get('state', '')}"
                                 for member in view.get("members") or view.get("peers") or [])
                text = (f"{status['versionInfo']['version']} {view['status']} {members} "
                        f"silences={len(self.call(pod, '/api/v2/silences').json())} held={view.get('heldEnds')}")
            except (OSError, AssertionError) as error:
                text = str(error)
            self.namespace.note(f"  {pod['metadata']['name']} {pod['status']['podIP']} {text}")

    def rolled(self) -> None:
        def is_complete() -> bool:
            found = self.namespace.get("apis/apps/v1", f"statefulsets/{self.name}")
            status, counts = found["status"], ("replicas", "updatedReplicas", "availableReplicas")
            return (status["observedGeneration"] == found["metadata"]["generation"]
                    and all(status.get(key, 0) == found["spec"]["replicas"] for key in counts))
        time.sleep(3)
        until("the rollout ends", is_complete)
        self.look()

    def restart(self) -> None:
        self.before_rollout()
        self.namespace.kubectl("rollout", "restart", f"statefulset/{self.name}")
        self.rolled()

    def scale(self, replicas: int) -> None:
        self.namespace.kubectl("scale", f"statefulset/{self.name}", f"--replicas={replicas}")
        self.rolled()

    def delete(self, indexes: Sequence[int], *options: str) -> None:
        self.namespace.kubectl("delete", "pod", *options, *(f"{self.name}-{index}" for index in indexes))


class Kustomize(Install):
    """The overlay three-nodes, without the flags that the program lacks."""

    name = service = "carillon"

    def __init__(self, namespace: Namespace, program: Program, config: Object,
                 changes: Sequence[Callable[[Object], object]] = ()) -> None:
        super().__init__(namespace, program, config)
        self.changes, self.components, self.secret = changes, [], secrets.token_hex(16)
        shutil.copytree(DEPLOY, namespace.out / "deploy")
        self.set_secret(self.secret)

    def use_login_instead_of_secret(self) -> None:
        def change(spec: Object) -> None:
            server = spec["template"]["spec"]["containers"][0]
            server["args"] = [flag for flag in server["args"] if not flag.startswith("--cluster.secret-file=")]
            server["args"].append("--web.config.file=/etc/alertmanager/secrets/web.yml")
            if self.program.name == "alertmanager":  # Its probes need the login too.
                for probe in "startupProbe", "livenessProbe", "readinessProbe":
                    server[probe]["httpGet"]["httpHeaders"] = [{"name": "Authorization", "value": LOGIN_HEADER}]

        web = {"basic_auth_users": {LOGIN["username"]: PASSWORD_HASH}}
        self.namespace.apply(resource("Secret", "carillon-secrets", stringData={"web.yml": json.dumps(web)}))
        self.changes, self.has_login = [*self.changes, change], True

    def deploy(self) -> None:
        tree = self.namespace.out / "deploy/kubernetes"
        (tree / "base/alertmanager.yml").write_text(json.dumps(self.config))
        (tree / "kustomization.yaml").write_text(json.dumps({
            "namespace": self.namespace.name, "resources": ["overlays/three-nodes"],
            "components": [f"components/{name}" for name in self.components]}))
        items = list(yaml.safe_load_all(output("kubectl", "kustomize", tree)))
        spec = next(item for item in items if item["kind"] == "StatefulSet")["spec"]
        server = spec["template"]["spec"]["containers"][0]
        server.update(image=self.program.image, args=list(filter(self.program.knows, server["args"])))
        for change in self.changes:
            change(spec)
        self.before_rollout()
        self.namespace.apply(*items)
        self.rolled()

    def peer_name(self, pod: Object) -> str:
        return "carillon-headless"


class Chart(Install):
    """The community chart through Helm. Only image, replicas, receiver and `values` differ from its defaults."""

    name = service = "alertmanager"

    def __init__(self, namespace: Namespace, program: Program, config: Object, chart: str, values: Object) -> None:
        super().__init__(namespace, program, config)
        self.chart, self.values = chart, values

    def deploy(self) -> None:
        repository, tag = self.program.image.split(":")
        values = {**self.values, "image": {"repository": repository, "tag": tag}, "replicaCount": 3, "config": self.config}
        values["configmapReload"] = {"enabled": False}  # It is on since the chart's 2.0, and its image cannot be fetched.
        if self.program.name == "alertmanager":  # Debian's build has no web pages, and answers the chart's probe with 404.
            for probe in "livenessProbe", "readinessProbe":
                values.setdefault(probe, {"httpGet": {"path": "/-/healthy"}})
        self.namespace.note(f"helm upgrade: {self.program.name}")
        output("helm", "upgrade", "--install", "-n", self.namespace.name, self.name, self.chart, "-f", "-",
               "--disable-openapi-validation", stdin=json.dumps(values))
        self.rolled()


class Operator(Install):
    """What prometheus-operator 0.93 makes of a default Alertmanager resource. A shell loop stands in for its reloader."""

    name, service = "alertmanager-main", "alertmanager-operated"
    PORTS = ("web", 9093, "TCP"), ("mesh-tcp", 9094, "TCP"), ("mesh-udp", 9094, "UDP")
    additional_args: Sequence[str] = ()

    def deploy(self) -> None:
        labels = {"app.kubernetes.io/name": "alertmanager", "alertmanager": "main"}
        generated = base64.b64encode(gzip.compress(json.dumps(self.config).encode(), mtime=0)).decode()
        ports = [{"name": name, "port": port, "targetPort": name, "protocol": protocol} for name, port, protocol in self.PORTS]
        spec = {"serviceName": self.service, "replicas": 3, "podManagementPolicy": "Parallel",
                "selector": {"matchLabels": labels}, "template": {"metadata": {"labels": labels}, "spec": self._pod()}}
        for change in self.changes:
            change(spec)

        self.before_rollout()
        self.namespace.note(f"operator: {self.program.name} {self.additional_args}")
        self.namespace.apply(
            resource("Secret", f"{self.name}-generated", data={"alertmanager.yaml.gz": generated}),
            resource("Secret", "web", data={"web-config.yaml": ""}),
            resource("Service", self.service,
                     spec={"clusterIP": "None", "publishNotReadyAddresses": True, "selector": labels, "ports": ports}),
            resource("StatefulSet", self.name, "apps/v1", spec=spec))
        self.rolled()

    def peer_name(self, pod: Object) -> str:
        return f"{pod['metadata']['name']}.{self.service}"

    def _pod(self) -> Object:
        etc = "/etc/alertmanager"
        packed, unpacked = f"{etc}/config/alertmanager.yaml.gz", f"{etc}/config_out/alertmanager.env.yaml"
        flags = [f"config.file={unpacked}", "storage.path=/alertmanager", "data.retention=120h",
                 "cluster.listen-address=[$(POD_IP)]:9094", "web.listen-address=:9093", "web.route-prefix=/",
                 "cluster.peer-name=$(POD_NAME)", f"cluster.label={self.namespace.name}/main",
                 *(f"cluster.peer={self.name}-{index}.{self.service}:9094" for index in range(3)),
                 "cluster.reconnect-timeout=5m", f"web.config.file={etc}/web_config/web-config.yaml"]
        locked = {"allowPrivilegeEscalation": False, "readOnlyRootFilesystem": True, "capabilities": {"drop": ["ALL"]}}
        config, out = {"name": "config", "mountPath": f"{etc}/config"}, {"name": "out", "mountPath": f"{etc}/config_out"}
        extra = {"name": "extra", "mountPath": f"{etc}/secrets/carillon-extra", "readOnly": True}
        unpack = f"zcat {packed} > {unpacked}.tmp && mv {unpacked}.tmp {unpacked}"
        # A signal interrupts `wait`, so the loop ends at once, as the real reloader does.
        watch = (f"trap exit TERM; while sleep 2 & wait $!; do new=`md5sum {packed} {EXTRA_FILE} 2>&1`; "
                 f"[ \"$new\" = \"$old\" ] && continue; {unpack}; "
                 "(printf 'POST /-/reload HTTP/1.0\\r\\n\\r\\n'; sleep 2) | nc 127.0.0.1 9093 | grep ' 200 ' && old=$new; done")

        def reloader(name: str, script: str) -> Object:
            return {"name": name, "image": "localhost/pause:1", "command": ["sh", "-c", script], "securityContext": locked,
                    "volumeMounts": [{**config, "readOnly": True}, out, extra]}

        def probe(path: str, **more: int) -> Object:
            return {"httpGet": {"path": path, "port": "web"}, "timeoutSeconds": 3, "failureThreshold": 10, **more}

        server = {
            "name": "alertmanager", "image": self.program.image, "securityContext": locked,
            "args": ["--" + flag for flag in flags] + list(filter(self.program.knows, self.additional_args)),
            "env": [{"name": name, "valueFrom": {"fieldRef": {"fieldPath": field}}}
                    for name, field in [("POD_IP", "status.podIP"), ("POD_NAME", "metadata.name")]],
            "ports": [{"name": name, "containerPort": port, "protocol": protocol} for name, port, protocol in self.PORTS],
            "livenessProbe": probe("/-/healthy"), "readinessProbe": probe("/-/ready", initialDelaySeconds=3, periodSeconds=5),
            "resources": {"requests": {"memory": "200Mi"}}, "terminationMessagePolicy": "FallbackToLogsOnError",
            "volumeMounts": [config, {**out, "readOnly": True}, {"name": "db", "mountPath": "/alertmanager"}, extra,
                             {"name": "sealing", "mountPath": f"{etc}/secrets/carillon-cluster", "readOnly": True},
                             {"name": "web", "mountPath": f"{etc}/web_config/web-config.yaml", "subPath": "web-config.yaml",
                              "readOnly": True}]}
        return {"terminationGracePeriodSeconds": 120, "initContainers": [reloader("init-config-reloader", unpack)],
                "containers": [server, reloader("config-reloader", watch)],
                "volumes": [{"name": "config", "secret": {"secretName": f"{self.name}-generated"}},
                            {"name": "web", "secret": {"secretName": "web"}},
                            {"name": "sealing", "secret": {"secretName": "carillon-cluster", "optional": True}},
                            {"name": "extra", "secret": {"secretName": "carillon-extra", "optional": True}},
                            {"name": "out", "emptyDir": {"medium": "Memory"}}, {"name": "db", "emptyDir": {}}]}
