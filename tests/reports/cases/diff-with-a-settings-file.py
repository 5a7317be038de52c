"""`diff OLD NEW` must see a lost pager, and need no server, also where amtool's settings file names a server."""
import os
from pathlib import Path

from lib import ROOT, Server, check, ctl, done, free_port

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


def settings(url):
    os.makedirs(".config/amtool", exist_ok=True)
    Path(".config/amtool/config.yml").write_text(f"alertmanager.url: {url}\n")
    os.environ["HOME"] = ROOT


Path("new.yml").write_text(OLD.replace("severity=page", "severity=pgae"))
assert ctl("diff", "--exit-code", "old.yml", "new.yml").returncode != 0
settings(Server(OLD).url)
result = ctl("diff", "--exit-code", "old.yml", "new.yml")
check(result.returncode != 0 and "pager" in result.stdout, f"on a quiet day the lost pager is found: {result.stdout}")
settings(f"http://127.0.0.1:{free_port()}")
result = ctl("diff", "--exit-code", "old.yml", "old.yml")
check(result.returncode == 0, f"with the image's settings and no server, equal files pass: {result.stderr}")
done()
