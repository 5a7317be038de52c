"""An alert ends under a silence, so its incident stays open. `why` must say so."""

import time

from lib import Hook, Server, alert, check, ctl, done, webhook

hook = Hook()
server = Server(webhook(hook, route="  group_by: [alertname]"), "--no-silences.send-resolved")
server.send(alert("Down", ends=600))
assert hook.wait(1)
assert ctl("silence", "add", "Down", "-a", "somebody", "-c", "repair", url=server.url).returncode == 0
time.sleep(3)
server.send(alert("Down", starts=-60, ends=0))
time.sleep(5)
text = ctl("why", "Down", url=server.url).stdout
print(text)
closed = any(message["status"] == "resolved" for message in hook.json())
check(closed or "silence" in text.split("\nReceived")[0].lower(), "the verdict of `why` says what holds the resolution back")
done()
