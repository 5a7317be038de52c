"""A receiver has a pager that works and a chat that never answers. Its group closes, and the next alert fires for 32 s."""

import socket

from lib import Hook, Server, check, done
from story import Story

pager = Hook()
# Connections succeed, and nobody reads them.
chat = socket.create_server(("127.0.0.1", 0), backlog=128)
server = Server(f"""
route: {{receiver: team, group_by: [alertname], group_wait: 3s, group_interval: 50s}}
receivers:
- name: team
  webhook_configs:
  - url: http://127.0.0.1:{chat.getsockname()[1]}/
  - url: {pager.url}/
""")

story = Story(pager, server)
story.play({"a": (0, 20), "b": (64, 96)}, until=112)

pages = story.pages("a")
check(pages, f"a fires from 0 to 20, and pages at {pages}")
pages = story.pages("b")
check(pages and pages[0] < 85, f"b fires from 64 to 96, and pages at {pages}")
done()
