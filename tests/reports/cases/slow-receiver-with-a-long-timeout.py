"""A webhook runs a job and answers after 70 s; its `timeout` is 3 minutes, group_interval 5. It must get the notification once."""

import time

from lib import Hook, Server, alert, check, done, webhook


def answer(_):
    time.sleep(70)
    return 200, "done"


hook = Hook(answer)
server = Server(
    webhook(hook, receiver="    timeout: 3m").replace(
        "group_interval: 1s", "group_interval: 5m"
    )
)
server.send(alert("ServiceHung", starts=0, ends=3600))
hook.wait(2, 80)
times = [round(request["at"] - hook.requests[0]["at"]) for request in hook.requests]
check(len(times) == 1, f"requests after (s): {times}")
done()
