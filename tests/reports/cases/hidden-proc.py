"""NixOS' unit sets ProcSubset=pid, which hides /proc/sys and /proc/meminfo. The host name and the memory are still found."""

import os

from lib import Hook, Server, alert, check, done, webhook

hook = Hook()
server = Server(webhook(hook), wrap=["unshare", "--mount", "--uts", "sh", "-ec", 'hostname mon1; mount -t proc -o subset=pid proc /proc; exec "$@"', "sh"])
server.send(alert("Down"))
check(hook.wait(1) and hook.json()[0]["externalURL"] == f"http://mon1:{server.port}", "links name the machine")
machine = os.sysconf("SC_PHYS_PAGES") * os.sysconf("SC_PAGE_SIZE")
check(0 < server.metric("alertmanager_alerts_memory_limit_bytes") < machine, "the alerts have a budget")
done()
