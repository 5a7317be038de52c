"""One node of three is down. A sender of events (Falco, ElastAlert, a cron job) posts an alert that runs out, several times.

Each is a notification, as it is with all nodes up.
"""

import time

from lib import Hook, alert, check, done, webhook
from messages import firing_times

from cluster import joined

hook = Hook()
nodes = joined(
    [webhook(hook, receiver="    send_resolved: false")] * 3,
    "--cluster.peer-timeout=2s",
)


def notified_of_three(name):
    for _ in range(3):
        event = alert(name, starts=0, ends=4)
        for node in nodes:
            node.send(event)
        time.sleep(10)
    times = firing_times(hook, name)
    return sum(at - before > 5 for before, at in zip([0] + times, times))


count = notified_of_three("LoginAsRoot")
check(count == 3, f"all nodes up: {count} of 3 events notified")
nodes.pop().kill()
time.sleep(8)
count = notified_of_three("ShellInContainer")
check(count == 3, f"one node down: {count} of 3 events notified")
done()
