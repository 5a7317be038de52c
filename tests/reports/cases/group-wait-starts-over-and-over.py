"""A receiver has a pager that works and a chat that answers 404. Eight instances fail and recover. Later they fail one after another,
3 s apart, each for 12 s. The pager has to hear of the first after group_wait (4 s), and of all of them."""

from lib import Hook, Server, check, done
from story import Story, config

hook = Hook(lambda r: (404, "archived") if r["path"] == "/chat" else (200, "ok"))
server = Server(
    config(hook, wait="4s", interval="8s", more=f"  - url: {hook.url}/chat")
)
story = Story(hook, server)
hosts = "abcdefgh"
story.send(*hosts)
story.at(6)
story.send(*hosts, life=0)
for step in range(12):
    story.at(22 + 3 * step)
    if step < 8:
        story.send(hosts[step])
    if step >= 4:
        story.send(hosts[step - 4], life=0)
story.at(60)
first = min(
    (second for host in hosts for second in story.pages(host, since=22)), default=99
)
check(first <= 32, f"the failures began at second 22; first page at {first}")
lost = [host for host in hosts if not story.pages(host, since=22)]
check(not lost, f"never notified: {lost}")
done()
