"""In CI the server's template directory is absent. The commands must say that the pattern matches no file."""
import os
from pathlib import Path

from lib import ROOT, check, ctl, done

os.chdir(ROOT)
Path("config.yml").write_text("""
templates: ['/absent/alertmanager/*.tmpl']
route: {receiver: chat}
receivers: [{name: chat, slack_configs: [{api_url: 'http://127.0.0.1:1/', text: '{{ template "ours" . }}'}]}]
""")
for command in (["check-config", "--strict", "config.yml"], ["preview", "--config.file=config.yml", "DiskFull"]):
    result = ctl(*command)
    check("/absent/alertmanager" in result.stdout + result.stderr, f"{command[0]} names the pattern")
done()
