"""`config routes test` against a server with --config.expand-env must give the server's answer; a forgotten flag must be noticed."""
import os
from pathlib import Path

from lib import ROOT, Server, check, ctl, done

os.chdir(ROOT)
CONFIG = """
route: {receiver: chat, routes: [{matchers: ['env="prod"'], receiver: pager}]}
receivers:
- {name: chat, email_configs: [{to: a@example.org, from: a@example.org, smarthost: '127.0.0.1:1'}]}
- {name: pager}
"""
for value in ("prod", "127.0.0.1:1"):
    server = Server(CONFIG.replace(value, "$(VALUE)"), "--config.expand-env", env={"VALUE": value})
    result = ctl("config", "routes", "test", "env=prod", url=server.url)
    check(result.stdout.strip() == "pager", f"{value} from a variable: {(result.stdout + result.stderr).strip()}")
for key, flags in (("$(KEY)", []), ("${KEY}", ["--config.expand-env"])):
    Path("key.yml").write_text("route: {receiver: a}\nreceivers: [{name: a, pagerduty_configs: [{routing_key: '" + key + "'}]}]")
    check(ctl("check-config", "--strict", *flags, "key.yml").returncode != 0, f"the literal key {key} with {flags} is warned of")
done()
