"""Posts alerts the way Prometheus does.

A rule evaluation every `interval` seconds hands all firing alerts (endsAt = now
+ 4 x interval) and the recently resolved ones to one queue per node; each queue
posts batches with a timeout and drops a batch that fails, because the next
evaluation sends the alerts again.
"""
import collections
import threading
import time

from harness import rfc3339

BATCH = 64
QUEUE = 10000
RESOLVED_RETENTION = 90.0


class Sender:
    def __init__(self, env, interval=5.0, post_timeout=10.0):
        self.env = env
        self.interval = interval
        self.post_timeout = post_timeout
        self.lock = threading.Condition()
        self.alerts = {}            # key -> dict(labels, start, episode, resolved)
        self.queues = {n.name: collections.deque(maxlen=QUEUE) for n in env.nodes}
        self.failed = collections.Counter()
        self.sent = collections.Counter()
        self.stopped = False
        self.down = False
        self.postponed = set()      # the keys that are not repeated for now
        self.next_post = time.time() + interval
        self.pool = [n.name for n in env.nodes]    # the nodes that are posted to
        self.targets = lambda labels: self.pool    # asked for each rule group at each post
        for n in env.nodes:
            threading.Thread(target=self._loop, args=(n,), daemon=True).start()
        threading.Thread(target=self._tick, daemon=True).start()

    def _render(self, key, a, now):
        return {"labels": a["labels"], "annotations": {"episode": str(a["episode"])},
                "startsAt": rfc3339(a["start"]),
                "endsAt": rfc3339(a["resolved"] if a["resolved"] else now + 4 * self.interval),
                "generatorURL": "http://prometheus.test/graph"}

    def _enqueue(self, keys, now):
        by_rule = collections.defaultdict(list)
        for k in keys:
            a = self.alerts[k]
            by_rule[a["labels"].get("rulegroup", "")].append(self._render(k, a, now))
        for batch in by_rule.values():
            for t in self.targets(batch[0]["labels"]):
                self.queues[t].extend(batch)
        self.lock.notify_all()

    def set(self, keys_labels, firing):
        """Change the state of alerts now; the change is posted at once."""
        now = time.time()
        with self.lock:
            for k, labels in keys_labels:
                a = self.alerts.get(k)
                if firing:
                    ep = (a["episode"] + 1) if a else 1
                    self.alerts[k] = {"labels": labels, "start": now, "episode": ep, "resolved": None}
                else:
                    a["resolved"] = now
            out = [(k, self.alerts[k]["episode"]) for k, _ in keys_labels]
            self._enqueue([k for k, _ in keys_labels], now)
        return now, out

    def restart(self, seconds):
        """Post nothing for so long, as while the rules are pending again. The alerts then have a new start."""
        self.down = True
        time.sleep(seconds)
        now = time.time()
        with self.lock:
            self.down = False
            self.alerts = {k: dict(a, start=now) for k, a in self.alerts.items() if a["resolved"] is None}
            self._enqueue(list(self.alerts), now)

    def repeat(self):
        """Post the firing and the recently resolved alerts again."""
        now = time.time()
        with self.lock:
            keys = [k for k, a in self.alerts.items()
                    if k not in self.postponed and (a["resolved"] is None or now - a["resolved"] < RESOLVED_RETENTION)]
            if keys and not self.down:
                self._enqueue(keys, now)

    def _tick(self):
        while not self.stopped:
            time.sleep(max(0.0, self.next_post - time.time()))
            self.next_post += self.interval
            self.repeat()

    def _loop(self, node):
        q = self.queues[node.name]
        while not self.stopped:
            with self.lock:
                while not q:
                    self.lock.wait()
                batch = [q.popleft() for _ in range(min(BATCH, len(q)))]
            try:
                good = node.post("/api/v2/alerts", batch, timeout=self.post_timeout).status == 200
            except OSError:
                good = False
            (self.sent if good else self.failed)[node.name] += len(batch)
