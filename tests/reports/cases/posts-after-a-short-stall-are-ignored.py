"""The process stalls for 1.2 s. Posts that are sent one by one afterwards have not waited, and mean what they say."""

import signal
import time

from lib import Hook, Server, alert, check, done, stamp, webhook

hook = Hook()
server = Server(webhook(hook, route="  group_by: [alertname]"))
again = alert("Again", starts=-60)
server.send(again)
assert hook.wait(1)
server.send_signal(signal.SIGSTOP)
time.sleep(1.2)
server.send_signal(signal.SIGCONT)
time.sleep(0.7)
server.send({**again, "endsAt": stamp(-0.05)})
time.sleep(2)
server.send(again)
time.sleep(6)
check(
    len(server.alerts()) == 1,
    f"the last post said firing; {len(server.alerts())} alerts fire",
)
got = [m["status"] for m in hook.json()]
check(got[-1] == "firing", f"the receiver got {got}")
done()
