"""A real Prometheus with flapping rules and relabelling, and three nodes of which the first is killed halfway: `report`,
`replay` of the running file and the webhook count the same. Needs `prometheus` in CARILLON_PEER_DIR."""
import collections
import json
import os
import pathlib
import subprocess
import time

from lib import ROOT, Hook, Server, check, ctl, done, free_port, rfc3339, wait_for

# Name: seconds of a cycle, and seconds of firing in it. All firings outlast a flush.
RULES = {"Fast": (20, 10), "Slow": (40, 20), "Dropped": (20, 10)}
SECONDS = 80

hook = Hook()
config = f"""
route:
  receiver: chat
  group_by: [alertname]
  group_wait: 1s
  group_interval: 4s
  routes: [{{matchers: [site=north, severity=page], receiver: pager}}]
receivers:
- {{name: chat, webhook_configs: [{{url: '{hook.url}/'}}]}}
- {{name: pager, webhook_configs: [{{url: '{hook.url}/'}}]}}
"""
ports = [free_port() for _ in range(3)]
peers = [f"--cluster.peer=127.0.0.1:{port}" for port in ports]
nodes = [Server(config, f"--cluster.listen-address=127.0.0.1:{port}", f"--cluster.peer-name=n{n}", *peers) for n, port in enumerate(ports)]
home, address, begin = pathlib.Path(ROOT), f"127.0.0.1:{free_port()}", int(time.time()) + 15
during = f"vector(time() - {begin}) >= 0 < {SECONDS}"
rules = [{"alert": name, "expr": f"({during}) % {cycle} < {firing}"} for name, (cycle, firing) in RULES.items()]
(home / "rules.yml").write_text(json.dumps({"groups": [{"name": "flapping", "rules": rules}]}))
(home / "prometheus.yml").write_text(json.dumps({
    "global": {"evaluation_interval": "1s", "external_labels": {"site": "north", "replica": "a"}},
    "rule_files": ["rules.yml"],
    "alerting": {
        "alert_relabel_configs": [
            {"action": "labeldrop", "regex": "replica"},
            {"action": "drop", "source_labels": ["alertname"], "regex": "Dropped"},
            {"source_labels": ["alertname"], "regex": "Fast", "target_label": "severity", "replacement": "page"}],
        "alertmanagers": [{"static_configs": [{"targets": [node.url.removeprefix("http://") for node in nodes]}]}]}}))
program = os.path.join(os.environ.get("CARILLON_PEER_DIR", "/opt/alertmanager"), "prometheus")
flags = ["--config.file=prometheus.yml", "--storage.tsdb.path=tsdb", f"--web.listen-address={address}"]
with subprocess.Popen([program, *flags], cwd=home, stderr=subprocess.DEVNULL) as prometheus:
    try:
        time.sleep(begin + SECONDS / 2 - 3 - time.time())
        check(hook.requests, f"{len(hook.requests)} notifications before the first node is killed")
        nodes[0].kill()
        wait_for(lambda: False, begin + SECONDS + 5 - time.time())
        period = ["-o", "json", f"--since={rfc3339(begin - 5)}"]
        answers = {"report": ctl("report", *period, url=nodes[1].url),
                   "replay": ctl("replay", *period, f"--prometheus.url=http://{address}", "--step=1s", nodes[1].conf_path)}
    finally:
        prometheus.kill()

got = collections.Counter((body["receiver"], body["status"]) for body in hook.json())
check(got == {("pager", "firing"): 4, ("pager", "resolved"): 4, ("chat", "firing"): 2, ("chat", "resolved"): 2}, f"the webhook: {dict(got)}")
for name, answer in answers.items():
    report = json.loads(answer.stdout or "{}")
    counted = {(row["receiver"], status): row[status] for row in report.get("receivers", []) for status in ("firing", "resolved")}
    check(counted == got, f"{name}: {counted} {report.get('gaps')} {answer.stderr}")
done()
