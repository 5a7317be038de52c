"""A webhook answers with each kind of redirect. The message reaches the new address with its body, or counts as failed."""
from lib import *

for code in (301, 302, 303, 307, 308):
    moved = Hook(lambda request: (200, "welcome"))
    hook = Hook(lambda request: (code, "", {"Location": moved.url + "/new"}))
    server = Server(webhook(hook))
    server.send(alert("Test"))
    time.sleep(1.5)
    failed = server.metric("alertmanager_notification_requests_failed_total", integration="webhook")
    server.stop()
    got = [(r["method"], len(r["body"])) for r in moved.requests]
    delivered = any(method == "POST" and size > 0 for method, size in got)
    check(delivered or failed, f"{code}: delivered or counted as failed; at the new address came {got}, failed requests {failed:g}")
done()
