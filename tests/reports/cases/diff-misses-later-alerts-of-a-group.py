"""With group_interval 4h, the second host that fails pages four hours late. `diff` promises to fail for ten minutes."""
import os
from pathlib import Path

from lib import ROOT, check, ctl, done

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
Path("new.yml").write_text(OLD.replace("group_interval: 5m", "group_interval: 4h"))
result = ctl("diff", "--exit-code", "old.yml", "new.yml")
check(result.returncode != 0, f"group_interval 5m -> 4h fails: {result.stdout.splitlines()[-1:]}")
Path("new.yml").write_text(OLD.replace("group_interval: 5m", "group_interval: 6m"))
check(ctl("diff", "--exit-code", "old.yml", "new.yml").returncode == 0, "5m -> 6m passes")
done()
