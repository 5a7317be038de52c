"""`check-config --strict` runs in CI, where the secret files are absent. 0.1.0
did not look for them, so a pipeline that passed must still pass. Other warnings must still fail it."""
import os
import pathlib

from lib import ROOT, check, ctl, done

file = os.path.join(ROOT, "alertmanager.yml")
CONFIG = f"""
global: {{smtp_smarthost: 'smtp.example.org:587', smtp_from: a@example.org, smtp_auth_username: a, smtp_auth_password_file: {ROOT}/smtp-password}}
route: {{receiver: operators}}
receivers:
- {{name: operators, email_configs: [{{to: operators@example.org}}]}}
"""
pathlib.Path(file).write_text(CONFIG)
result = ctl("check-config", "--strict", file)
check(result.returncode == 0, "a file that names a password file passes: " + result.stdout.strip().replace(ROOT, "")[:100])
pathlib.Path(file).write_text(CONFIG + "- name: unused\n")
check(ctl("check-config", "--strict", file).returncode == 1, "an unused receiver still fails")
done()
