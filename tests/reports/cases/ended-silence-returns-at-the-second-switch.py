"""Carillon, then Alertmanager, then Carillon again, on one data directory. Under Alertmanager a long silence is expired,
and an inhibiting alert with a late end is resolved. Needs `alertmanager` in CARILLON_PEER_DIR."""

import os
import tempfile
import time

from lib import (
    BIN,
    ROOT,
    Hook,
    Server,
    alert,
    alone,
    check,
    done,
    silence,
    stamp,
    webhook,
)
from messages import statuses

alone()
hook = Hook()
rules = """
inhibit_rules:
- source_matchers: [alertname="Maintenance"]
  target_matchers: [alertname="DiskFull"]
"""
config = webhook(hook, route="  group_by: [alertname]", more=rules)
claim = tempfile.mkdtemp(dir=ROOT)


def pod(program: str) -> Server:
    # These stand for the defaults of 5 days and 15 minutes.
    return Server(
        config,
        "--data.retention=8s",
        "--data.maintenance-interval=3s",
        program=program,
        storage=claim,
    )


began = stamp(0)
node = pod(BIN)
node.send(alert("Maintenance", starts=began, ends=30 * 86400))
number = node.add_silence(
    silence("alertname=HostDown", starts=began, ends=90 * 86400, comment="in repair")
)
hook.wait(1)
time.sleep(1)
node.stop()

node = pod(
    os.path.join(
        os.environ.get("CARILLON_PEER_DIR", "/opt/alertmanager"), "alertmanager"
    )
)
node.send(alert("Maintenance", starts=began, ends=0))
check(
    node.call("DELETE", "/api/v2/silence/" + number)[0] == 200,
    "the silence is expired under Alertmanager",
)
time.sleep(18)
check(node.silences() == [], "Alertmanager has forgotten it")
node.stop()

node = pod(BIN)
began = stamp(0)
for _ in range(4):
    node.send(
        *(
            alert(name, starts=began, ends=240, url="http://prometheus.test/")
            for name in ("HostDown", "DiskFull")
        )
    )
    time.sleep(4)
states = [each["status"]["state"] for each in node.silences()]
check("active" not in states, f"the silence stays ended: {states}")
check(
    statuses(hook, "HostDown"),
    f"the alert that it matched is notified: {statuses(hook, 'HostDown')}",
)
check(
    statuses(hook, "DiskFull"),
    f"the alert that the resolved one inhibited is notified: {statuses(hook, 'DiskFull')}",
)
done()
