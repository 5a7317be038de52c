"""The data directory is full, read-only or another user's. Alerts are still notified, and a metric says that nothing
is stored."""
from lib import *

os.chmod(ROOT, 0o755)
for kind in ("full", "read-only", "of another user"):
    where, wrap = tempfile.mkdtemp(dir=ROOT), ()
    if kind == "of another user":
        os.chmod(where, 0o755)
        os.mkdir(where + "/data", 0o755)
        with open(where + "/data/carillon.redb", "w") as database:
            os.chmod(database.name, 0o600)
        wrap = ("setpriv", "--reuid=65534", "--clear-groups")
    else:
        subprocess.run(["mount", "-t", "tmpfs", "-o", "size=2m", "tmpfs", where], check=True)
        os.mkdir(where + "/data")
    try:
        if kind == "full":
            with open(where + "/fill", "wb", buffering=0) as fill:
                try:
                    while True:
                        fill.write(b"x" * 4096)
                except OSError:
                    pass
        elif kind == "read-only":
            subprocess.run(["mount", "-o", "remount,ro", where], check=True)
        hook = Hook()
        server = Server(webhook(hook), storage=where + "/data", wrap=wrap)
        server.send(alert("Test"))
        check(hook.wait(1, 5), f"{kind}: an alert is notified")
        check(server.metric("alertmanager_store_degraded") == 1, f"{kind}: the metric says that nothing is kept")
        server.stop()
    finally:
        if kind != "of another user":
            subprocess.run(["umount", where])
done()
