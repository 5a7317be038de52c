"""An alert goes to the pager, and 8 s later to the second on call. Why does not say that the pager was notified at the later time."""

import re
import time

from lib import Hook, Server, alert, alone, check, ctl, done

alone()
hook = Hook()
server = Server(f"""
route:
  receiver: pager
  routes: [{{group_wait: 1s, continue: true}}, {{receiver: second, group_wait: 9s}}]
receivers:
- {{name: pager, webhook_configs: [{{url: '{hook.url}/'}}]}}
- {{name: second, webhook_configs: [{{url: '{hook.url}/'}}]}}
""")
server.send(alert("DiskFull"))
assert hook.wait(2, 40)
time.sleep(2)
first, second = ({time.strftime("%M:%S", time.gmtime(each["at"] + off)) for off in (-1, 0, 1, 2)} for each in hook.requests)
for line in ctl("why", "DiskFull", url=server.url).stdout.splitlines():
    times = set(re.findall(r"\d\d:(\d\d:\d\d)", line))
    if "pager" in line and "otified" in line and times:
        check(times & first or not times & second, f"the pager got it at {time.strftime('%T', time.gmtime(hook.requests[0]['at']))}: {line}")
done()
