"""The data directory's file system is frozen for ten seconds. Posts and probes are answered meanwhile, and each group
is notified once."""
from lib import *

where = tempfile.mkdtemp(dir=ROOT)
image = os.path.join(ROOT, "disk")
with open(image, "wb") as out:
    out.truncate(64 << 20)
subprocess.run(["mkfs.ext4", "-q", image], check=True)
subprocess.run(["mount", "-o", "loop", image, where], check=True)
frozen = False
try:
    hook = Hook()
    server = Server(webhook(hook, "  group_by: [alertname]"), storage=where + "/data")
    server.send(alert("Before"))
    time.sleep(1)
    subprocess.run(["fsfreeze", "-f", where], check=True)
    frozen, taken = True, 0
    for i in range(10):
        taken += server.answers("POST", "/api/v2/alerts", [alert(f"During{i}")]) and server.answers("GET", "/-/ready")
        time.sleep(1)
    notified = len(hook.requests) - 1
    subprocess.run(["fsfreeze", "-u", where], check=True)
    frozen = False
    check(taken == 10, f"{taken} of 10 posts and probes answered while the disk stood still")
    check(notified == 10, f"{notified} of 10 groups notified meanwhile")
    time.sleep(2)
    check(len(hook.requests) == 11, f"each once: {len(hook.requests)} of 11")
    server.stop()
finally:
    if frozen:
        subprocess.run(["fsfreeze", "-u", where])
    subprocess.run(["umount", where])
done()
