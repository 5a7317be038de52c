"""The scenarios.  Each is a function of an Env and a variant's parameters.

A variant is a dict: "pt" is the peer timeout; other keys are the scenario's
own.  SCENARIOS lists for each name: the function, its variants, the default
number of rounds and what it costs in seconds (about).
"""
import os
import random
import subprocess
import time

import harness

from .env import Env
from .node import Node


def G(prefix, n):
    return ["%s%03d" % (prefix, i) for i in range(n)]


def gap(t):
    return None if t is None else round(t, 2)


def small_disk(node: Node) -> None:
    os.makedirs(node.storage)
    subprocess.run(["mount", "-t", "tmpfs", "-o", "size=12m", "none", node.storage], check=True)


def fill(filler: str) -> None:
    try:
        with open(filler, "wb", buffering=0) as f:
            while True:
                f.write(bytes(1 << 16))
    except OSError:
        pass                      # nothing more fits


def burst(e, pt="15s", groups=500):
    e.build(peer_timeout=pt)
    e.start_all()
    e.by_position()
    gs = G("g", groups)
    t0 = e.fire(gs, per_group=2)
    peak, empty = 0.0, None
    while time.time() < t0 + e.gw + e.all_waits():
        q = [n.metric("alertmanager_cluster_messages_queued") or 0.0 for n in e.nodes]
        peak = max(peak, sum(q))
        if peak and sum(q) == 0 and empty is None:
            empty = gap(time.time() - t0)
        e.sleep(0.5)
    e.extra["gossip_queue_peak"] = peak
    e.extra["gossip_queue_empty_after"] = empty
    e.resolve(gs, per_group=2)
    e.sleep(e.all_waits() + e.gi)


def kill9_during_send(e, pt="15s"):
    e.build(peer_timeout=pt)
    e.start_all()
    order = e.by_position()
    e.sink.delay = 5.0
    gs = G("g", 5)
    e.fire(gs)
    rec = e.wait_for(lambda: (e.sink.snapshot() or [None])[0], 60)
    if rec is None:
        return
    e.sleep(1.5)
    victim = next(n for n in e.nodes if n.name == rec["node"])
    e.extra["killed_position"] = order.index(victim)
    victim.kill()
    e.sleep(e.gw + e.all_waits() + 5)
    victim.start()
    e.extra["recover"] = e.wait_ready(60)
    e.sleep(e.all_waits())


def slow_receiver(e, pt="15s", delay=20.0, gi="60s"):
    e.build(peer_timeout=pt, gi=gi)
    e.start_all()
    e.by_position()
    e.sink.delay = delay
    e.fire(G("g", 10))
    if gi == "5s":
        e.sleep(e.gw + 2 * e.all_waits() + 30)
    else:
        # the second flush of the last position included
        e.sleep(e.gw + e.gi + 2 * e.pt + delay + 6)


def partition(e, pt="15s", seconds=60):
    e.build(peer_timeout=pt)
    e.start_all()
    a, b, c = e.by_position()
    before = G("before", 5)
    e.fire(before)
    e.sleep(e.gw + e.all_waits())
    t0 = time.time()
    seconds += random.Random(e.seed).uniform(0, 10)    # not in step with the retries
    e.net.rules([{"src": [a.name], "dst": [b.name, c.name], "drop": 1},
                 {"src": [b.name, c.name], "dst": [a.name], "drop": 1}])
    e.note("split: %s | %s %s" % (a.name, b.name, c.name))
    e.fire(G("early", 10))                 # before the split is noticed
    e.sleep(t0 + 25 - time.time())
    e.extra["sides_see"] = [len(n.cluster()[2]) for n in (a, b, c)]
    e.fire(G("late", 10))
    s1 = a.silence_group("silA", comment="on the small side")
    s2 = b.silence_group("silB", comment="on the large side")
    e.sleep(t0 + seconds - time.time())
    n_split = len(e.sink.snapshot())
    e.net.heal()
    th = time.time()
    e.note("heal")
    got = {}

    def done():
        if "members" not in got and e.formed(want=3):
            got["members"] = gap(time.time() - th)
        if "silences" not in got and all((n.silenced() or set()) >= {s1, s2} for n in e.nodes):
            got["silences"] = gap(time.time() - th)
        return len(got) == 2
    e.wait_for(done, 120, every=0.25)
    e.note("converged %s" % got)
    e.extra["recover"] = max(got.values()) if len(got) == 2 else None
    e.extra["members_after_heal"] = got.get("members")
    e.extra["silences_after_heal"] = got.get("silences")
    e.extra["lost_silences"] = [x for x in (s1, s2) if not all(x in (n.silenced() or set()) for n in e.nodes)]
    e.sleep(2)
    e.oracle.silence("silA", time.time())
    e.oracle.silence("silB", time.time())
    e.fire(["silA", "silB"])
    e.mute = ("silA", "silB")
    e.fire(G("after", 5))
    e.sleep(e.gw + e.all_waits())
    e.resolve(before + G("early", 10) + G("late", 10))
    e.sleep(e.all_waits() + e.gi)
    log = e.sink.snapshot()
    per = {}
    for r in log[:n_split]:
        for x in r["msg"]["alerts"]:
            per.setdefault(x["labels"]["group"], []).append(r["node"])
    e.extra["notifications_in_split"] = {"early": sum(len(v) for k, v in per.items() if k.startswith("early")),
                                         "late": sum(len(v) for k, v in per.items() if k.startswith("late"))}


def lossy(e, pt="15s", kind="loss20", seconds=60):
    e.build(peer_timeout=pt)
    e.start_all()
    order = e.by_position()
    names = [n.name for n in e.nodes]
    t0 = time.time()
    if kind == "loss20":
        rules = [{"src": names, "dst": names, "drop": 0.2, "delay": 0.2, "jitter": 0.02}]
    else:
        rules = [{"src": [order[0].name], "dst": names, "proto": "udp", "drop": 1}]
    e.net.rules(rules)
    e.note("network fault: " + kind)
    seen = []
    e.fire(G("a", 10))
    for k in range(1, int(seconds / 5)):
        e.sleep(t0 + 5 * k - time.time())
        if k == 5:
            e.fire(G("b", 10))
        seen.append([len(s[2]) if s else 0 for s in (n.cluster() for n in e.nodes)])
    e.sleep(t0 + seconds - time.time())
    e.net.heal()
    e.note("heal")
    e.extra["recover"] = e.wait_ready(90)
    e.extra["members_seen"] = seen
    e.sleep(max(0.0, e.all_waits() + 5))
    n1 = len(e.sink.snapshot())
    e.extra["notifications_until_settled"] = n1
    e.resolve(G("a", 10) + G("b", 10))
    e.sleep(e.all_waits() + e.gi)


def pause(e, pt="15s", seconds=30):
    e.build(peer_timeout=pt)
    e.start_all()
    first, second, third = e.by_position()
    pre = G("pre", 10)
    e.fire(pre)
    e.sleep(e.gw + e.all_waits())
    t0 = e.fire(G("a", 10))               # in its group wait when the pause comes
    e.sleep(t0 + e.gw - 0.5 - time.time())
    first.pause()
    tp = time.time()
    e.sleep(5)
    e.fire(G("b", 10))
    e.sleep(tp + seconds - time.time())
    first.resume()
    tc = time.time()
    e.extra["recover"] = e.wait_ready(60, settled=True)
    e.sleep(max(0.0, e.all_waits() + 5 - (time.time() - tc)))
    log = e.sink.snapshot()
    e.extra["sent_by_paused_node_within_2s_of_resume"] = sum(
        1 for r in log if r["node"] == first.name and tc <= r["t"] < tc + 2)
    e.resolve(pre + G("a", 10) + G("b", 10))
    e.sleep(e.all_waits() + e.gi)


def crash_all(e, pt="15s", settle=1.0):
    e.build(peer_timeout=pt)
    e.start_all()
    order = e.by_position()
    gs = G("g", 10)
    e.fire(gs + ["sil"], quiet=True)
    e.wait_for(lambda: len(e.sink.snapshot()) >= 11, e.gw + e.all_waits())
    e.sleep(e.gw + e.all_waits())         # every node's log has the entries
    n0 = len(e.sink.snapshot())
    sid = order[1].silence_group("sil2", comment="before the crash")
    e.oracle.silence("sil2", time.time())
    e.mute = ("sil2",)
    e.fire(["mid"])                       # a notification just before the crash
    e.wait_for(lambda: len(e.sink.snapshot()) > n0, e.gw + e.all_waits())
    e.sleep(settle)
    for n in e.nodes:
        n.kill()
    e.sleep(1.0)
    tr = time.time()
    for n in e.nodes:
        n.start()
    e.extra["recover"] = e.wait_ready(90)
    have = [sid in (n.silenced() or set()) for n in e.nodes]
    e.extra["silence_kept_on_nodes"] = sum(have)
    e.extra["lost_silences"] = 0 if all(have) else 1
    e.fire(["sil2"])
    e.sleep(e.gw + e.all_waits() + 5)
    log = e.sink.snapshot()
    e.extra["notified_again_after_crash"] = sum(1 for r in log if r["t"] > tr and any(
        a["labels"]["group"] != "sil2" for a in r["msg"]["alerts"]))


def clock_skew(e, pt="15s", ahead=120, position=0, interval=5.0):
    e.build(peer_timeout=pt, interval=interval)
    ahead = harness.clock_ahead(ahead)
    if ahead is None:
        e.extra["skipped"] = "needs a C compiler"
        return
    skewed = e.nodes[0 if position == 0 else e.n - 1]
    e.fixed_names = True                  # the position follows the name here
    e.wrapper[skewed.name] = ahead
    e.start_all()
    e.by_position()
    gs = G("g", 10)
    e.fire(gs)
    e.sleep(e.gw + e.all_waits() + 20)
    other = next(n for n in e.nodes if n is not skewed)
    sid = skewed.silence_group("silA", comment="on the skewed node")
    sid2 = other.silence_group("silB", comment="on a good node")
    e.sleep(3)
    e.extra["lost_silences"] = [x for x in (sid, sid2) if not all(x in (n.silenced() or set()) for n in e.nodes)]
    e.extra["silence_states"] = {n.name: sorted(s["comment"] + "=" + s["status"]["state"] for s in
                                                n.silences()) for n in e.nodes}
    e.oracle.silence("silA", time.time())
    e.oracle.silence("silB", time.time())
    e.mute = ("silA", "silB")
    e.fire(["silA", "silB"])
    e.sleep(e.gw + e.all_waits())
    e.resolve(gs)
    e.sleep(e.all_waits() + e.gi)


def churn(e, pt="15s", seconds=180, groups=200, every=12.0, down=3.0, gi="5s"):
    e.build(peer_timeout=pt, gi=gi)
    e.start_all()
    e.by_position()
    rnd = random.Random(e.seed)
    t0 = time.time()
    gen = 0
    live = {}                            # group -> time to resolve
    pending = sorted(rnd.uniform(0, 20) for _ in range(groups))
    downs, kills = [], 0
    next_kill = t0 + 15
    while time.time() - t0 < seconds:
        now = time.time()
        fires = []
        while pending and t0 + pending[0] <= now:
            pending.pop(0)
            gen += 1
            fires.append("c%04d" % gen)
        ended = [g for g, t in live.items() if t <= now]
        if ended:
            e.resolve(ended, quiet=True)
            for g in ended:
                del live[g]
            if now - t0 < seconds - 45:
                for g in ended:
                    gen += 1
                    fires.append("c%04d" % gen)
        if fires:
            e.fire(fires, quiet=True)
            for g in fires:
                live[g] = now + rnd.uniform(35, 60)
        if downs and downs[0][0] <= now:
            downs.pop(0)[1].start()
        if now >= next_kill and now - t0 < seconds - 20:
            up = [n for n in e.nodes if n.running()]
            v = rnd.choice(up)
            v.kill()
            kills += 1
            downs.append((now + down, v))
            next_kill = now + rnd.uniform(every - 3, every + 3)
        e.sleep(0.2)
    for _, v in downs:
        v.start()
    e.extra["kills"] = kills
    e.extra["groups"] = gen
    e.extra["recover"] = e.wait_ready(60)
    rest = list(live)
    if rest:
        e.resolve(rest, quiet=True)
    e.sleep(e.all_waits() + e.gi + 2)


def big_cluster(e, pt="15s"):
    e.build(n=7, peer_timeout=pt)
    e.start_all()
    order = e.by_position()
    gs = G("g", 50)
    e.fire(gs)
    e.sleep(e.gw + e.all_waits())
    t0 = e.fire(G("k", 20))
    e.sleep(t0 + e.gw - 0.3 - time.time())
    order[0].kill()
    e.sleep(e.gw + e.all_waits())
    order[0].start()
    e.extra["recover"] = e.wait_ready(60)
    e.resolve(gs + G("k", 20))
    e.sleep(e.all_waits() + e.gi)


def partial_partition(e, pt="15s", seconds=30):
    """Two nodes cannot reach each other; the third reaches both."""
    e.build(peer_timeout=pt)
    e.start_all()
    a, b, _ = e.by_position()
    before, during = G("before", 5), G("during", 10)
    e.fire(before)
    e.sleep(e.gw + e.all_waits())
    t0 = time.time()
    e.net.rules([{"src": [a.name], "dst": [b.name], "drop": 1}, {"src": [b.name], "dst": [a.name], "drop": 1}])
    e.note("no way between %s and %s" % (a.name, b.name))
    e.sleep(3)
    e.fire(during)
    e.sleep(t0 + seconds - time.time())
    e.net.heal()
    e.note("heal")
    e.extra["recover"] = e.wait_ready(90)
    e.sleep(e.all_waits())
    e.resolve(before + during)
    e.sleep(e.all_waits() + e.gi)


def disk_full(e, pt="15s", seconds=10):
    """The disks of all nodes are full for a while."""
    e.build(peer_timeout=pt)
    for n in e.nodes:
        small_disk(n)
    e.start_all()
    e.by_position()
    before, during = G("before", 5), G("during", 10)
    e.fire(before)
    e.sleep(e.gw + e.all_waits())
    fillers = [os.path.join(n.storage, "filler") for n in e.nodes]
    for filler in fillers:
        fill(filler)
    e.note("the disks are full")
    e.fire(during)

    def post_silence():
        return e.nodes[0].post("/api/v2/silences", harness.silence("group=nothing")).status
    e.wait_for(lambda: post_silence() != 200, 5, every=0.1)
    e.extra["silence_while_full"] = post_silence()
    e.sleep(seconds)
    for filler in fillers:
        os.remove(filler)
    th = time.time()
    e.note("the disks have room again")
    e.extra["recover"] = gap(e.wait_for(lambda: not any(n.metric("alertmanager_store_degraded") for n in e.nodes), 60, every=0.1)
                             and time.time() - th)
    e.extra["silence_afterwards"] = post_silence()
    e.sleep(e.gw + e.all_waits())
    e.resolve(before + during)
    e.sleep(e.all_waits() + e.gi)


def disk_full_and_kills(e: Env, pt: str = "15s", gi: str = "10s") -> None:
    """What a node with a full disk has notified is on the disks of the others."""
    e.build(peer_timeout=pt, gi=gi, interval=10.0, fixed_names=True)
    first = e.nodes[0]
    small_disk(first)
    e.start_all()
    e.by_position()
    before, during = G("before", 5), G("during", 10)
    e.fire(before)
    e.sleep(e.gw + 5)
    fill(os.path.join(first.storage, "filler"))
    e.note(f"the disk of {first.name} is full")
    e.fire(during)
    e.sleep(e.gw + e.gi)
    e.extra["degraded"] = first.metric("alertmanager_store_degraded")
    for _ in range(2):
        first.kill()
        first.start()
        e.wait_ready(60)
        e.sleep(e.gi + 5)
    # A flush comes before the first post, while the alerts on the disks have run out.
    pool, e.sender.pool = e.sender.pool, []
    for n in e.nodes:
        n.kill()
    for n in e.nodes:
        n.start()
    e.extra["recover"] = e.wait_ready(60)
    e.sleep(e.gi + 1)
    e.sender.pool = pool
    e.sleep(e.gi)
    e.sleep(e.all_waits())
    e.resolve(before + during)
    e.sleep(e.all_waits() + e.gi)


LONG, SHORT = {"pt": "15s"}, {"pt": "2s"}
SCENARIOS = {
    "burst": (burst, [LONG], 2, 110),
    "kill9-during-send": (kill9_during_send, [LONG, SHORT], 2, 130),
    "slow-receiver": (slow_receiver, [
        {"pt": "15s", "delay": 20.0}, {"pt": "15s", "delay": 40.0}, {"pt": "2s", "delay": 20.0},
        {"pt": "60s", "delay": 40.0}, {"pt": "15s", "delay": 20.0, "gi": "5s"}], 2, 160),
    "partition": (partition, [LONG, SHORT], 2, 260),
    "lossy": (lossy, [
        {"pt": "15s", "kind": "loss20"}, {"pt": "2s", "kind": "loss20"},
        {"pt": "15s", "kind": "oneway-udp"}, {"pt": "2s", "kind": "oneway-udp"}], 2, 180),
    "pause": (pause, [LONG, SHORT], 2, 170),
    "crash-all": (crash_all, [LONG, SHORT], 2, 170),
    "clock-skew": (clock_skew, [
        {"pt": "15s", "position": 0}, {"pt": "15s", "position": 2},
        {"pt": "15s", "position": 0, "interval": 40.0}, {"pt": "15s", "position": 2, "interval": 40.0}], 2, 180),
    "churn": (churn, [LONG, SHORT, {"pt": "2s", "gi": "40s"}], 1, 250),
    "big-cluster": (big_cluster, [LONG, SHORT], 1, 420),
    "partial-partition": (partial_partition, [LONG, SHORT], 2, 190),
    "disk-full": (disk_full, [LONG, SHORT], 2, 170),
    "disk-full-and-kills": (disk_full_and_kills, [LONG, SHORT], 2, 180),
}
