"""A rule for a directory group, whose name has commas, either works or stops the start."""
import time

from lib import Hook, Server, check, done, stamp, webhook

FLAGS = ["--web.trusted-proxy=127.0.0.1", "--web.user-header=X-Forwarded-Email", "--web.groups-header=X-Forwarded-Groups",
         "--web.may-silence=sre{}", '--web.may-silence=db-oncall{team="db"}']
GROUP = "CN=dba,OU=Groups,DC=example,DC=org"
server = Server(webhook(Hook()), *FLAGS, f"--web.may-silence={GROUP}{{}}", wait=False)
time.sleep(3)
if server.proc.poll() is not None:
    check("may-silence" in server.log(), "the start names the rule")
    done()
server.ready()
status, made = server.call("POST", "/api/v2/silences", {
    "matchers": [{"name": "alertname", "value": "DiskFull", "isRegex": False}],
    "startsAt": stamp(0), "endsAt": stamp(900), "createdBy": "on-call", "comment": "planned"},
    {"X-Forwarded-Email": "user@example.org", "X-Forwarded-Groups": GROUP})
check(status == 200, f"a member of the group may silence: {status} {made}")
done()
