"""`replay --exit-code` must fail if the pager gets nothing any more, though a chat has a copy, and if it compared nothing."""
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
source = Prometheus(60, expr="none").has_fired(6).flag
Path("new.yml").write_text(OLD.replace("severity=page", "severity=pgae"))
assert ctl("replay", source, "--since=1h", "--exit-code", "old.yml", "old.yml").returncode == 0
result = ctl("replay", source, "--since=7h", "--exit-code", "old.yml", "new.yml")
check(result.returncode != 0, f"the lost pager fails:\n{result.stdout}")
result = ctl("replay", source, "--since=9d", "--until=8d", "--exit-code", "old.yml", "new.yml")
check(result.returncode != 0, "a period without data does not pass")
done()
