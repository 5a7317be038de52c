"""The nodes' files differ by a comment with the host's name. Prometheus posts to both, and a script posts one event to the second. It
lives for one group_interval, as with the defaults, and its group has other news at the same flush."""

from lib import Hook, alert, check, done
from story import Story, config

from cluster import joined

hook = Hook()
text = config(hook, interval="10s", more="global: {resolve_timeout: 10s}")
nodes = joined(
    [f"# generated for host {number}{text}" for number in range(2)],
    "--cluster.peer-timeout=1s",
)
story = Story(hook, *nodes)
story.send("a")
story.at(6)
story.send("b")
nodes[1].send(alert("Down", instance="event"))
story.at(35)
check(
    story.pages("event"),
    f"the event is notified at {story.pages('event')}, b at {story.pages('b')}",
)
done()
