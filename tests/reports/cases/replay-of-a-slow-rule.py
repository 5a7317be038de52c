"""A rule that is evaluated every 15 minutes fires once, for six hours. `replay` must not make a firing of each evaluation."""
import json
import os
from pathlib import Path

from lib import ROOT, check, ctl, done
from prometheus import Prometheus

os.chdir(ROOT)
OLD = """
route:
  receiver: chat
  group_by: [alertname]
  routes:
  - {matchers: [severity=page], receiver: pager, group_interval: 5m, continue: true}
  - {receiver: chat}
receivers:
- {name: chat, webhook_configs: [{url: 'http://127.0.0.1:1/chat'}]}
- {name: pager, webhook_configs: [{url: 'http://127.0.0.1:1/pager'}]}
"""
Path("old.yml").write_text(OLD)
result = ctl("replay", Prometheus(900, expr="none").has_fired(6).flag, "--since=7h", "-o", "json", "old.yml")
row = next(row for row in json.loads(result.stdout)["receivers"] if row["receiver"] == "pager")
check((row["firings"], row["resolved"]) == (1, 0), f"one firing, never resolved: {row}")
done()
