"""Another user runs the server once, as an administrator does with sudo. The service then starts with all silences.

Only on a directory that was root's own does it not, and then the error names the command that helps.
"""

import os
import shutil
import subprocess
from pathlib import Path

from lib import BIN, ROOT, Hook, Server, check, done, silence, webhook

SERVICE = 20001
os.chmod(ROOT, 0o755)
os.umask(0o022)
program, config = shutil.copy(BIN, ROOT), webhook(Hook())


def as_user(user):
    return ("setpriv", f"--reuid={user}", f"--regid={user}", "--clear-groups")


def run(data, user):
    """Adds a silence as `user`, and returns how many there are."""
    server = Server(config, program=program, storage=str(data), wrap=as_user(user))
    server.add_silence(silence("job=db"))
    count = len(server.silences())
    server.stop()
    return count


for name, owner, mode, users in (
    ("root-between", SERVICE, 0o755, (SERVICE, 0, SERVICE)),
    ("root-first", SERVICE, 0o755, (0, SERVICE)),
    ("open-to-all", 0, 0o777, (SERVICE, SERVICE + 1, SERVICE)),
):
    data = Path(ROOT, name)
    data.mkdir()
    data.chmod(mode)
    os.chown(data, owner, owner)
    counts = [run(data, user) for user in users]
    check(counts == list(range(1, len(users) + 1)), f"{name}: each start has all silences: {counts}")

data = Path(ROOT, "of-root")
data.mkdir()
run(data, 0)
os.chown(data, SERVICE, SERVICE)
file = Path(ROOT, "plain.yml")
file.write_text(config)
flags = (f"--config.file={file}", f"--storage.path={data}", "--web.listen-address=127.0.0.1:0", "--cluster.listen-address=")
refused = subprocess.run((*as_user(SERVICE), program, *flags), capture_output=True, text=True, timeout=60, check=False)
check(f"chown -R {SERVICE} {data}" in refused.stderr, "the error names chown: " + refused.stderr[-300:])
subprocess.run(("chown", "-R", str(SERVICE), data), check=True)
check(run(data, SERVICE) == 2, "that command helps")
done()
