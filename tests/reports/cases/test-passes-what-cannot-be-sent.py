"""`test` must not count a notification as sent that `preview` knows would fail."""
import json
import os
from pathlib import Path

from lib import ROOT, check, ctl, done

os.chdir(ROOT)


def passes(integration, alerts):
    Path("config.yml").write_text(f"""
global: {{smtp_from: a@example.org, smtp_smarthost: '127.0.0.1:1', slack_api_url: 'http://127.0.0.1:1/'}}
route: {{receiver: team, group_by: [alertname]}}
receivers: [{{name: team, {integration}}}]
""")
    test = {
        "name": "it is sent",
        "alerts": [{"labels": {"alertname": "DiskFull", **labels}} for labels in alerts],
        "expected_notifications": [{"at": "30s", "receiver": "team", "firing": len(alerts)}],
    }
    Path("test.yml").write_text(json.dumps({"config_file": "config.yml", "tests": [test]}))
    return ctl("test", "test.yml").returncode == 0


MAIL = "email_configs: [{to: '{{ .CommonLabels.owner }}'}]"
assert passes(MAIL, [{"owner": "a@example.org"}])
check(not passes(MAIL, [{}]), "a mail without a recipient fails the test")
check(not passes(MAIL, [{"owner": "a@example.org"}, {"owner": "b@example.org"}]), "so does one for two owners in one group")
check(not passes("""slack_configs: [{text: '{{ template "gone" . }}'}]""", [{}]), "so does a template that fails")
done()
