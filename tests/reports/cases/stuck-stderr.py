"""Nobody reads the server's standard error, and a failing receiver fills that pipe. Requests are still answered, and
the working receiver is notified."""
import fcntl
from lib import *

good, bad = Hook(), Hook(lambda request: (500, "no"))
read, write = os.pipe()
fcntl.fcntl(write, fcntl.F_SETPIPE_SZ, 4096)
server = Server(webhook(good, "  group_by: [alertname]", receiver=f"  - url: {bad.url}/"), output=write)
os.close(write)
answered = 0
for i in range(8):
    answered += server.answers("POST", "/api/v2/alerts", [alert(f"P{i}_{k}") for k in range(10)]) and server.answers("GET", "/-/healthy")
    time.sleep(1)
check(answered == 8, f"{answered} of 8 rounds answered")
check(len(good.requests) >= 80, f"{len(good.requests)} of 80 groups notified")
server.kill()
done()
