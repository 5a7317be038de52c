"""One run: network, cluster, sender, sink, oracle and a journal of events."""
import json
import os
import time

from . import net as netmod
from .node import Node
from .oracle import Oracle
from .sender import Sender
from .sink import Sink

CONFIG = """\
route:
  receiver: hook
  group_by: [group]
  group_wait: %(gw)s
  group_interval: %(gi)s
  repeat_interval: 4h
receivers:
- name: hook
  webhook_configs:
  - url: http://%(ip)s:9000/hook
    send_resolved: true
"""


class Env:
    def __init__(self, bin, dir, seed=1, log_level="debug"):
        self.bin = bin
        self.dir = dir
        self.seed = seed
        self.log_level = log_level
        os.makedirs(dir, exist_ok=True)
        self.config = os.path.join(dir, "config.yml")
        self.peer_timeout = "15s"
        self.fixed_names = False
        self.wrapper = {}
        self.kernel_net = False
        self.t0 = time.time()
        self.journal = []
        self.extra = {}
        self.nodes = []
        self.labels = {}
        self.oracle = Oracle()

    def note(self, text):
        t = time.time()
        self.journal.append((round(t - self.t0, 2), text))
        with open(os.path.join(self.dir, "journal"), "a") as f:
            f.write("%8.2f %.3f %s\n" % (t - self.t0, t, text))

    # -- building ------------------------------------------------------------
    def build(self, n=3, peer_timeout="15s", gw="2s", gi="5s", interval=5.0, fixed_names=False):
        self.peer_timeout = peer_timeout
        self.gi = float(gi.rstrip("s"))
        self.gw = float(gw.rstrip("s"))
        self.pt = float(peer_timeout.rstrip("s"))
        self.n = n
        self.fixed_names = fixed_names
        self.net = netmod.Net(["n%d" % i for i in range(n)], kernel=self.kernel_net)
        with open(self.config, "w") as f:
            f.write(CONFIG % {"gw": gw, "gi": gi, "ip": netmod.HUB_IP})
        self.sink = Sink(netmod.HUB_IP)
        self.nodes = [Node(self, i) for i in range(n)]
        self.sink.node_of_ip.update({n.host: n.name for n in self.nodes})
        self.sender = Sender(self, interval=interval)

    def flags_for(self, node):
        return ["--cluster.listen-address=0.0.0.0:9094"] + ["--cluster.peer=%s:9094" % n.host for n in self.nodes if n is not node]

    def start_all(self):
        for n in self.nodes:
            n.start()
            time.sleep(0.3)
        took = self.wait_ready(90)
        if took is None or not all(n.running() for n in self.nodes):
            raise RuntimeError("the cluster did not form: " + repr([n.cluster() for n in self.nodes]))
        self.note("cluster of %d ready" % self.n)

    def check_crashed(self):
        for n in self.nodes:
            if n.up and not n.running():
                n.up = False
                self.note("%s ended by itself, status %s" % (n.name, n.proc.returncode))
                self.extra.setdefault("crashed", []).append(n.name)

    def formed(self, nodes=None, want=None, settled=True):
        nodes = [n for n in (nodes or self.nodes) if n.up and not n.paused]
        want = want or len(nodes)
        if not nodes or not all(n.running() for n in nodes):
            return False
        names = None
        for n in nodes:
            s = n.cluster()
            if s is None or (settled and s[0] != "ready") or len(s[2]) != want:
                return False
            if names is not None and names != s[2]:
                return False
            names = s[2]
        return True

    def wait_ready(self, timeout, nodes=None, want=None, settled=True, every=0.25):
        t = time.time()
        while time.time() - t < timeout:
            if self.formed(nodes, want, settled):
                return round(time.time() - t, 2)
            time.sleep(every)
        return None

    def by_position(self):
        pos = {}
        for n in self.nodes:
            if n.running() and not n.paused:
                p = n.position()
                if p is not None:
                    pos[n] = p
        out = sorted(pos, key=lambda n: pos[n])
        self.note("positions: " + " ".join("%s=%d" % (n.name, pos[n]) for n in out))
        return out

    # -- alerts ----------------------------------------------------------------
    def keys(self, groups, per_group=1):
        out = []
        for g in groups:
            for i in range(per_group):
                key = "%s-%d" % (g, i)
                if key not in self.labels:
                    self.labels[key] = {"alertname": "Chaos", "group": g, "instance": key,
                                        "severity": "page", "rulegroup": "r%d" % (len(self.labels) % 4)}
                out.append(key)
        return out

    def fire(self, groups, per_group=1, firing=True, quiet=False):
        ks = self.keys(groups, per_group)
        now, pairs = self.sender.set([(k, self.labels[k]) for k in ks], firing)
        self.oracle.record(now, pairs, self.labels, firing)
        if not quiet:
            self.note("%s %d groups: %s%s" % ("fire" if firing else "resolve", len(groups), groups[0],
                                              " .. " + groups[-1] if len(groups) > 1 else ""))
        return now

    def resolve(self, groups, per_group=1, quiet=False):
        return self.fire(groups, per_group, firing=False, quiet=quiet)

    def all_waits(self, slack=4.0):
        """Time until the last position has had its turn after a change."""
        return self.gi + (self.n - 1) * self.pt + slack

    def sleep(self, s):
        time.sleep(max(0.0, s))

    def wait_for(self, pred, timeout, every=0.02):
        t = time.time()
        while time.time() - t < timeout:
            r = pred()
            if r:
                return r
            time.sleep(every)
        return None

    def finish(self):
        self.check_crashed()
        log = self.sink.snapshot()
        with open(os.path.join(self.dir, "notifications.json"), "w") as f:
            json.dump({"log": log, "facts": self.oracle.facts, "silenced": self.oracle.silenced,
                       "mute": list(getattr(self, "mute", ()))}, f)
        j = self.oracle.judge(log, mute_groups=getattr(self, "mute", ()))
        t0 = self.t0
        for lst in ("dup_list", "spurious_list", "lost_list"):
            for x in j[lst]:
                x["t"] = round(x["t"] - t0, 2)
            j[lst] = j[lst][:60]
        j["extra"] = self.extra
        j["journal"] = self.journal
        j["sender_failed"] = dict(self.sender.failed)
        j["net"] = self.net.stats()
        for n in self.nodes:
            if n.running():
                if n.paused:
                    n.resume()
                n.kill()
        return j
