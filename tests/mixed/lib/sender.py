"""Posts alerts to all nodes as Prometheus does: each change at once, and everything again at an interval."""
import collections
import concurrent.futures
import json
import threading
import time

from .cluster import stamp

# The longest time from the first start to the last end of an incident.
INCIDENT_SECONDS = 45
# A post times out after 10 s, so a longer gap is not the fault of a node.
STALL_SECONDS = 12


def incident(random, group, number, at):
    """The changes of two alerts of one group, as (seconds, alert, fires). The second fires later, and both end."""
    first, second = (group, f"{number}a"), (group, f"{number}b")
    grows, ends = at + random.uniform(3, 15), at + random.uniform(16, 30)
    return [(at, first, True), (grows, second, True), (ends, first, False), (ends + random.uniform(0, 10), second, False)]


class Sender(threading.Thread):
    """A resolved alert is posted again for `resolved_for` seconds."""

    def __init__(self, nodes, changes, interval, resolved_for):
        super().__init__(daemon=True)
        self.nodes, self.changes = nodes, collections.deque(sorted(changes))
        self.interval, self.resolved_for = interval, resolved_for
        self.alerts = {}            # start and end by (group, alert)

    def run(self):
        began = refreshed = last_turn = time.time()
        with concurrent.futures.ThreadPoolExecutor(len(self.nodes)) as pool:
            while any(node.process.stopped is None for node in self.nodes):
                due, now = [], time.time()
                if now - last_turn > STALL_SECONDS:
                    print(f"the sender stood still from {stamp(last_turn)} to {stamp(now)}, and may have skipped firings: repeat this run")
                last_turn = now

                while self.changes and began + self.changes[0][0] <= now:
                    _, key, fires = self.changes.popleft()
                    self.alerts[key] = (now, None) if fires else (self.alerts[key][0], now)
                    due.append(key)
                if now - refreshed > self.interval:
                    refreshed = now
                    due = [key for key, (_, end) in self.alerts.items() if not end or now - end < self.resolved_for]
                if due:
                    body = json.dumps([self.alert(key, now) for key in due])
                    list(pool.map(post, self.nodes, [body] * len(self.nodes)))
                time.sleep(0.1)

    def alert(self, key, now):
        start, end = self.alerts[key]
        return {"labels": {"alertname": key[0], "alert": key[1]}, "startsAt": stamp(start), "endsAt": stamp(end or now + 60)}


def post(node, body):
    try:
        node.call("/api/v2/alerts", body)
    except OSError:
        pass                        # It is being replaced, and gets the alerts with the next refresh.
