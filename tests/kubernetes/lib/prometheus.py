"""A Prometheus pod with the documented configuration, which turns the samples of a source into alerts."""
import itertools
import json
import urllib.parse

import yaml
from harness import request

from .installs import LOGIN, Install
from .judge import LOOKBACK
from .namespace import DEPLOY, Object, resource, until

IMAGE = "localhost/prometheus:test"
NODES = itertools.cycle(["node-1", "node-2"])  # Scenarios cut off node-3.


class Prometheus:
    def __init__(self, install: Install, source: str) -> None:
        self.namespace = namespace = install.namespace
        config = yaml.safe_load((DEPLOY / "kubernetes/prometheus.yml").read_text()
                                .replace("carillon;web", f"{install.service};(web|http)"))
        config.update({"global": {"scrape_interval": "15s", "evaluation_interval": "15s"}, "rule_files": ["*.rules"]})
        if install.has_login:
            for client in config["alerting"]["alertmanagers"] + config["scrape_configs"]:
                client["basic_auth"] = LOGIN
        config["scrape_configs"].append({"job_name": "source", "scrape_interval": "3s", "static_configs": [{"targets": [source]}]})
        rule = {"alert": "Problem", "expr": f"last_over_time(problem[{LOOKBACK}s])"}
        rbac = "rbac.authorization.k8s.io"
        namespace.apply(
            resource("ServiceAccount", "prometheus"),
            resource("Role", "prometheus", f"{rbac}/v1", rules=[
                {"apiGroups": [""], "resources": ["pods", "services", "endpoints"], "verbs": ["get", "list", "watch"]}]),
            resource("RoleBinding", "prometheus", f"{rbac}/v1", roleRef={"apiGroup": rbac, "kind": "Role", "name": "prometheus"},
                     subjects=[{"kind": "ServiceAccount", "name": "prometheus", "namespace": namespace.name}]),
            resource("ConfigMap", "prometheus", data={
                "prometheus.yml": json.dumps(config), "carillon.rules": (DEPLOY / "monitoring/alerts.yml").read_text(),
                "source.rules": json.dumps({"groups": [{"name": "source", "interval": "3s", "rules": [rule]}]})}),
            resource("Pod", "prometheus", spec={
                "serviceAccountName": "prometheus", "terminationGracePeriodSeconds": 1,
                "nodeSelector": {"kubernetes.io/hostname": next(NODES)},
                "volumes": [{"name": "config", "configMap": {"name": "prometheus"}}, {"name": "data", "emptyDir": {}}],
                "containers": [{"name": "prometheus", "image": IMAGE, "resources": {"requests": {"cpu": "25m"}},
                                "args": ["--config.file=/config/prometheus.yml", "--storage.tsdb.path=/data"],
                                "volumeMounts": [{"name": "config", "mountPath": "/config"}, {"name": "data", "mountPath": "/data"}]}]}))
        until("Prometheus scrapes the source and all pods", lambda: len(self.query("up == 1")) == 1 + len(install.pods()))

    def query(self, expression: str) -> list[Object]:
        address = self.namespace.pods("prometheus")[0]["status"]["podIP"]
        answer = request(address, 9090, "GET", f"/api/v1/query?query={urllib.parse.quote(expression)}")
        return answer.json()["data"]["result"] if answer.status == 200 else []
