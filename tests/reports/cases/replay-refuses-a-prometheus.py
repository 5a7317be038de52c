"""replay reads a Prometheus with 900 scrape jobs of 20 relabelling rules each, and one that also sends to a second Alertmanager with
a filter."""
import time

from lib import Hook, Server, check, ctl, done, webhook
from prometheus import Prometheus

hook = Hook()
server = Server(webhook(hook))
target = {"static_configs": [{"targets": [f"127.0.0.1:{server.port}"]}]}
rule = {"source_labels": ["a", "b"], "regex": "x", "target_label": "c"}
second = {**target, "alert_relabel_configs": [{"source_labels": ["severity"], "regex": "critical", "action": "keep"}]}
sources = {
    "many jobs": Prometheus(1, config={"scrape_configs": [{"job_name": f"j{i}", "relabel_configs": [rule] * 20} for i in range(900)]}).flag,
    "two Alertmanagers": Prometheus(1, config={"alerting": {"alertmanagers": [target, second]}}).flag,
}
time.sleep(25)
for what, source in sources.items():
    said = ctl("replay", source, "--step=1s", "--since=2m", server.conf_path, url=server.url)
    check(said.returncode == 0, f"{what}: {(said.stderr or said.stdout).splitlines()[0]}")
done()
