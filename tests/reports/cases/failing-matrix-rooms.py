"""Matrix, with room_id as a template. The homeserver answers 500 for 25 rooms, and takes messages for all others.

Pages for other rooms must not wait for a turn of each failing room.
"""

import time

from lib import Hook, Server, alert, check, done, wait_for

hook = Hook(
    lambda request: (
        (500, {}) if "broken" in request["path"] else (200, {"event_id": "$1"})
    )
)
server = Server(f"""
route: {{receiver: chat, group_by: [room], group_wait: 200ms}}
receivers:
- name: chat
  matrix_configs: [{{homeserver_url: '{hook.url}', room_id: '!{{{{ .GroupLabels.room }}}}:example.org', access_token: t}}]
""")
server.send(*[alert("Old", ends=3600, room=f"broken{i}") for i in range(25)])
time.sleep(58)
posted = {}
for room in ("alpha", "beta", "gamma"):
    posted[room] = time.time()
    server.send(alert("DatabaseDown", ends=3600, room=room))
    time.sleep(7)


def waits():
    return [
        round(request["at"] - at, 1)
        for room, at in posted.items()
        for request in list(hook.requests)
        if room in request["path"]
    ]


wait_for(lambda: len(waits()) == 3, 20)
check(
    len(waits()) == 3 and max(waits()) < 10,
    f"{len(waits())} of 3 pages came, after (s): {waits()}",
)
done()
