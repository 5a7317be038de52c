"""Of two nodes, the second starts with its clock 45 s behind. The first, whose clock is right, has to go on with the Watchdog's
heartbeat."""

from itertools import pairwise

from harness import clock_ahead
from lib import Hook, check, done
from story import Story, config

from cluster import free_addresses, member, wait_joined

hook, addresses = Hook(), free_addresses(2)
slow = clock_ahead(-45)
text = config(hook, wait="0s", interval="5s", route="repeat_interval: 4s")
nodes = [member(text, 0, addresses, "--cluster.peer-timeout=1s")]
wait_joined(nodes)
story = Story(hook, *nodes)
for second in range(0, 72, 4):
    story.at(second)
    if second == 12:
        story.nodes.append(
            member(text, 1, addresses, "--cluster.peer-timeout=1s", wrap=slow)
        )
    story.send("prometheus", name="Watchdog")
beats = [0, *story.pages("prometheus"), 68]
check(max(b - a for a, b in pairwise(beats)) <= 15, f"heartbeats at {beats[1:-1]}")
story.nodes[1].kill()
done()
