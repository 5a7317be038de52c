"""With send_resolved, a template also runs for a group without firing alerts. check-config must warn about one that fails then."""
import os
import pathlib

from lib import ROOT, check, ctl, done

file = os.path.join(ROOT, "c.yml")
for text in ("{{ (index .Alerts.Firing 0).Labels.instance }}", '{{ if eq .Status "resolved" }}{{ .Labels.instance }}{{ end }}'):
    pathlib.Path(file).write_text(f"""
route: {{receiver: chat}}
receivers:
- name: chat
  slack_configs:
  - api_url: http://127.0.0.1:1/
    send_resolved: true
    text: '{text}'
""")
    check("Warning" in ctl("check-config", file).stderr, f"a warning for {text}")
done()
