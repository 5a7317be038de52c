"""Matrix and Google Chat drop a message whose id they know (librenms/librenms #12018).

After a start with an empty directory no id repeats. A node that takes over uses the id of the one that failed.
"""

import time

from chats import one_receiver
from lib import Hook, Server, alert, check, done

from cluster import joined

CHATS = {"matrix": "homeserver_url: 'URL', room_id: '!ops:hs', access_token: t", "googlechat": "webhook_url: 'URL/send'"}
down = alert("Down", starts=-600, ends=3600)
for integration, settings in CHATS.items():
    chat = Hook(lambda _: (200, {"event_id": "$e", "name": "m"}))
    for count in (3, 6):
        server = Server(one_receiver(integration, settings.replace("URL", chat.url), "group_interval: 1s, repeat_interval: 3s"))
        server.send(down)
        chat.wait(count, 40)
        server.stop()
    ids = [request["path"] for request in chat.requests]
    check(len(set(ids)) == len(ids) >= 6, f"{integration}: {len(ids)} messages, {len(set(ids))} ids")

    chat = Hook(lambda _: (503, "down"))
    nodes = joined([one_receiver(integration, settings.replace("URL", chat.url))] * 3)
    # All nodes accept it within one second of the clock, the first by name last.
    time.sleep(1.1 - time.time() % 1)
    for node in reversed(nodes):
        node.send(down)
        time.sleep(0.02)
    for node in nodes:
        check(chat.wait(len(chat.requests) + 1, 40), f"{integration}: the next node tries")
        node.kill()
    check(len({request["path"] for request in chat.requests}) == 1, f"{integration}: all nodes use one id")
done()
