"""vmalert posts all alerts of a rule in one request. 40,000 alerts of 900 bytes are more than 32 MiB.

All must be taken.
"""

import json
import time

from lib import Hook, Server, alert, check, done, webhook

TEXT = {
    "summary": "Target is down",
    "description": "x" * 550,
    "runbook_url": "https://runbooks.example.org/TargetDown",
}

hook = Hook()
server = Server(webhook(hook, receiver="    max_alerts: 10"))
body = json.dumps(
    [
        alert(
            "TargetDown",
            TEXT,
            starts=0,
            ends=600,
            url="http://vmalert:8880/vmalert/alert?group_id=1&alert_id=2",
            instance=f"10.0.{i // 256}.{i % 256}:9100",
            job="node",
        )
        for i in range(40_000)
    ]
)
begin = time.time()
try:
    status, answer = server.call("POST", "/api/v2/alerts", body)
except OSError as error:
    status, answer = None, repr(error)
check(
    status == 200,
    f"{len(body) / 2**20:.1f} MiB: {status} {answer} after {time.time() - begin:.1f} s",
)
check(hook.wait(1), "notified")
done()
