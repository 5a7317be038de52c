"""A storm for nobody fills the budget, with one name or with many. An alert for the pager still gets in."""

import os

from lib import Hook, Server, alert, check, done, webhook

ROUTE = "  routes: [{matchers: [team=logs], receiver: nobody}]"
for names in (1, 10_000):
    hook = Hook()
    server = Server(webhook(hook, ROUTE, "- name: nobody"), "--alerts.max-memory=8MB")
    lines = {"lines": os.urandom(2000).hex()}
    for first in range(0, 3000, 200):
        storm = [alert(f"Down{i % names}", lines, team="logs", pod=str(i)) for i in range(first, first + 200)]
        status = server.post("/api/v2/alerts", storm).status
    check(status == 429, f"{names} names fill the budget")
    status = server.post("/api/v2/alerts", [alert("Down0", lines, team="db")]).status
    check(status == 200 and hook.wait(1), f"the pager's alert gets {status}, and is notified")
done()
