"""The data directory is writable for its group, and each start has another user id. prometheus/alertmanager #4469."""

import os
import shutil
from pathlib import Path

from lib import BIN, ROOT, Hook, Server, alert, check, done, silence, webhook

os.chmod(ROOT, 0o755)
os.umask(0o022)
data, program, hook = Path(ROOT, "data"), shutil.copy(BIN, ROOT), Hook()
data.mkdir()
data.chmod(0o775)
for count in range(1, 5):
    user = ("setpriv", f"--reuid={20000 + count}", "--regid=0", "--clear-groups")
    server = Server(webhook(hook, "  group_by: [alertname]"), program=program, storage=str(data), wrap=user)
    server.add_silence(silence("job=db"))
    check(len(server.silences()) == count, f"start {count} has all silences")
    history = server.get("/api/v2/carillon/decisions").text
    check(all(f"Start{earlier}" in history for earlier in range(1, count)), "it has the history")
    server.send(alert(f"Start{count}"))
    hook.wait(count)
    server.stop()
    check("denied" not in server.log(), "it could write everything")
    if count == 1:
        (data / "decisions").chmod(0o755)  # as 0.2.0 leaves it
check(len(list(data.glob("decisions*"))) == 2, "only the folder of 0.2.0 is left behind")
done()
