"""A receiver answers 503 with "Retry-After: 600" (a maintenance page) and is back after two seconds.

The notification does not wait ten minutes. Alertmanager tries again within a second.
"""

import time

from lib import Hook, Server, alert, check, done, wait_for, webhook

attempts = []


def answer(_):
    fine = time.time() > begin + 2
    attempts.append((round(time.time() - begin, 1), fine))
    return (200, "") if fine else (503, "", {"Retry-After": "600"})


server = Server(
    webhook(Hook(answer)).replace("group_interval: 1s", "group_interval: 5s")
)
begin = time.time()
server.send(alert("Burns", starts=0, ends=600))
taken = wait_for(lambda: any(fine for _, fine in attempts), 25)
check(taken, f"told within 25 s; attempts (second, taken): {attempts}")
done()
