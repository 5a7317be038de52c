"""The host's zone is mounted on /etc/localtime, which is a link to UTC. `location: Local` is the host's zone.

prometheus/alertmanager #3810, moby/moby #16481."""

import json
import time

from lib import Hook, Server, alert, check, done, webhook

MOUNTS = """mount -t tmpfs none /etc; ln -s /usr/share/zoneinfo/Etc/UTC /etc/localtime
mount --bind /usr/share/zoneinfo/Asia/Shanghai /etc/localtime; unset TZ; exec "$0" "$@" """
hook = Hook()
hours = [(time.gmtime().tm_hour + 8 + later) % 24 for later in (0, 1)]
times = json.dumps([{"start_time": f"{hour:02}:00", "end_time": f"{hour + 1:02}:00"} for hour in hours])
shift = f"time_intervals: [{{name: shift, time_intervals: [{{location: Local, times: {times}}}]}}]"
config = webhook(hook, "  routes: [{active_time_intervals: [shift]}]", shift)
Server(config, wrap=("unshare", "-m", "--propagation", "private", "sh", "-ec", MOUNTS)).send(alert("Test"))
check(hook.wait(1, 10), "a route that is active at this local hour notifies")
done()
