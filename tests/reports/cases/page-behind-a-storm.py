"""A receiver needs 10 s for each request (it opens a ticket), however many come at once. 500 groups fire, then one more.

That one must not wait for the 500.
"""

import time

from lib import Hook, Server, alert, check, done, wait_for, webhook


def answer(_):
    time.sleep(10)
    return 200, ""


def pages():
    return [
        request["at"] - begin
        for request in list(hook.requests)
        if "DatabaseDown" in request["body"]
    ]


hook = Hook(answer)
server = Server(
    webhook(hook, "  group_by: ['...']").replace(
        "group_interval: 1s", "group_interval: 5m"
    )
)
server.send(*[alert("PodPending", ends=3600, pod=f"p{i}") for i in range(500)])
time.sleep(3)
begin = time.time()
server.send(alert("DatabaseDown", ends=3600))
took = pages()[0] if wait_for(pages, 100) else float("inf")
check(took < 15, f"the request for the page began after {took:.1f} s")
done()
