"""Tests after `---` must not be skipped silently, and `contains` must find two lines that the message has."""
import os
from pathlib import Path

from lib import ROOT, check, ctl, done

os.chdir(ROOT)
Path("config.yml").write_text("""
route: {receiver: chat}
receivers: [{name: chat, slack_configs: [{api_url: 'http://127.0.0.1:1/', text: "one\\ntwo"}]}]
""")
TEST = """config_file: config.yml
tests:
- name: sent
  alerts: [{labels: {alertname: A}}]
  expected_notifications: [{at: 30s, receiver: chat, firing: 1, contains: "one"}]
"""
for case, text, good in (
    ("control", TEST, True),
    ("a failing test in a second document", TEST + "---\n" + TEST.replace("30s", "9m"), False),
    ("two lines in contains", TEST.replace('"one"', '"one\\ntwo"'), True),
):
    Path("test.yml").write_text(text)
    result = ctl("test", "test.yml")
    check((result.returncode == 0) == good, f"{case}: {result.stdout.splitlines()[-1:]}")
done()
