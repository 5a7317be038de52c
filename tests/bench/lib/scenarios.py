"""The scenarios. Each is a generator of rows for one program: run(bin, scale) yields
dicts with at least case and unit; the runner pairs rows of two programs by case."""
import concurrent.futures
import json
import os
import statistics
import time

from harness import stamp

from . import gen, host, large, steady
from .host import Load, Sink
from .host_lists import host_lists
from .mail import mail
from .ordinary import ordinary
from .server import Server, cluster

HOUR_WAIT = dict(group_wait="1h", group_interval="1h", repeat="24h")
GROUPS_PATH = "/api/v2/alerts/groups"


def row(case, unit, n, cpu=None, go=None, srv=None, **extra):
    r = {"case": case, "unit": unit, "n": n}
    if cpu is not None:
        r["cpu_us"] = cpu / max(n, 1) * 1e6
    if go:
        r["wall_s"] = go["wall_s"]
        r["rate"] = n / go["wall_s"]
        r["p50_ms"], r["p99_ms"] = go["p50_ms"], go["p99_ms"]
        r["driver_cpu_us"] = go["driver_cpu_s"] / max(n, 1) * 1e6
    if srv:
        r["rss_mib"], r["peak_mib"] = srv.rss(), srv.peak()
    r.update(extra)
    return r


def k(n):
    return f"{n // 1000}k" if n >= 1000 and n % 1000 == 0 else str(n)


class Bed:
    """One fresh server with a sink and a load driver."""

    def __init__(self, binary, conns=4, flags=(), **conf):
        self.sink = Sink()
        self.srv = self.load = None
        try:
            self.srv = Server(binary, gen.config(self.sink.port, **conf), flags)
            self.srv.wait_ready()
            self.load = Load(self.srv.port, conns, self.srv.dir)
        except BaseException:
            self.__exit__()
            raise

    def __enter__(self):
        return self

    def __exit__(self, *exc):
        if self.load:
            self.load.close()
        if self.srv:
            self.srv.end()
        self.sink.close()

    def send(self, requests):
        """Measured: returns (driver result, server CPU until quiet)."""
        self.load.plan(requests)
        return self.srv.measure(self.load.go)

    def put(self, requests):
        """Not measured."""
        self.load.plan(requests)
        r = self.load.go()
        self.srv.settle()
        return r

    def silences(self, s, first=0):
        return self.put(gen.silence_posts(s, first))

    def new_conns(self, conns):
        self.load.close()
        self.load = Load(self.srv.port, conns, self.srv.dir)


# 0 ------------------------------------------------------------------
def http(binary, full):
    """What a request costs before any work: the fixed part of everything below."""
    count = 20_000 if full else 5_000
    with Bed(binary, 1, **HOUR_WAIT) as b:
        one = gen.stamped(gen.alert_batches(1, batch=1), 3600)
        for label, req in (("GET /-/healthy", gen.http("GET", "/-/healthy")),
                           ("GET status", gen.http("GET", "/api/v2/status")),
                           ("POST no alerts", gen.http("POST", "/api/v2/alerts", b"[]")),
                           ("POST one alert", one[0])):
            b.put([req] * 200)
            go, cpu = b.send([req] * count)
            yield row(f"http {label}", "request", count, cpu, go, b.srv)


# 1 ------------------------------------------------------------------
def ingest_new(binary, full):
    n = 100_000 if full else 10_000
    for conns in (1, 4):
        with Bed(binary, conns, **HOUR_WAIT) as b:
            go, cpu = b.send(gen.stamped(gen.alert_batches(n), 3600))
            yield row(f"ingest-new {k(n)} {conns}conn", "alert", n, cpu, go, b.srv)


# 2 ------------------------------------------------------------------
def ingest_refresh(binary, full):
    n, rounds = (100_000, 4) if full else (10_000, 10)
    with Bed(binary, 4, **HOUR_WAIT) as b:
        batches = gen.alert_batches(n)
        b.put(gen.stamped(batches, 3600))
        b.put(gen.stamped(batches, 3610))
        for conns in (1, 4):
            b.new_conns(conns)
            reqs = [q for i in range(rounds) for q in gen.stamped(batches, 3660 + 60 * i + conns)]
            go, cpu = b.send(reqs)
            yield row(f"ingest-refresh {k(n)} {conns}conn", "alert", n * rounds, cpu, go, b.srv)


# 3 ------------------------------------------------------------------
def ingest_muted(binary, full):
    n, rounds = 10_000, 5
    s, r = (10_000, 500) if full else (100, 10)
    with Bed(binary, 4, **HOUR_WAIT) as b:
        batches = gen.alert_batches(n)
        b.silences(s)
        b.put(gen.stamped(batches, 3600))
        go, cpu = b.send([q for i in range(rounds) for q in gen.stamped(batches, 3660 + 60 * i)])
        yield row(f"ingest-refresh {k(n)} +{k(s)} silences", "alert", n * rounds, cpu, go, b.srv)
    with Bed(binary, 4, inhibit=r, **HOUR_WAIT) as b:
        b.put(gen.stamped(gen.inhibit_sources(r), 7200))
        b.put(gen.stamped(batches, 3600))
        go, cpu = b.send([q for i in range(rounds) for q in gen.stamped(batches, 3660 + 60 * i)])
        yield row(f"ingest-refresh {k(n)} +{r} inhibit rules", "alert", n * rounds, cpu, go, b.srv)
        b.new_conns(1)
        go, cpu = b.send([gen.http("GET", "/api/v2/alerts?inhibited=false")])
        yield row(f"query {k(n)} first with {r} inhibit rules", "request", 1, cpu, go, b.srv)
    # What muting costs when groups flush: the same alerts, all notified at once.
    for what, ns, nr in (("no mutes", 0, 0), (f"{k(s)} silences", s, 0), (f"{r} inhibit rules", 0, r)):
        with Bed(binary, 4, inhibit=nr, group_wait="6s", group_interval="1h") as b:
            if ns:
                b.silences(ns)
            if nr:
                # The outages themselves: notified, and out of the way, before the measured part.
                b.put(gen.stamped(gen.inhibit_sources(nr), 7200))
                time.sleep(6.5)
                b.srv.settle()
            b.sink.reset()
            b.put(gen.stamped(gen.alert_batches(n), 3600))
            t1 = time.time()
            c, early = b.srv.cpu(), b.sink.stats()["count"]
            time.sleep(6.5)
            b.srv.settle(timeout=180)
            st = b.sink.stats()
            yield row(f"flush {k(n)} with {what}", "alert", n, b.srv.cpu() - c, None, b.srv,
                      notifications=st["count"], before_sample=early, last_late_s=st["last"] - t1 - 6)


# 4 ------------------------------------------------------------------
def query(binary, full):
    n, s = (100_000, 10_000) if full else (10_000, 1_000)
    reps = (5, 20) if full else (20, 50)
    flt = "?filter=namespace%3D%22team-0001-services%22&filter=alertname%3D%22TargetDown%22"
    with Bed(binary, 1, **HOUR_WAIT) as b:
        b.put(gen.stamped(gen.alert_batches(n), 3600))
        for label, path, count in (("alerts all", "/api/v2/alerts", reps[0]),
                                   ("alerts filtered", "/api/v2/alerts" + flt, reps[1]),
                                   ("groups all", GROUPS_PATH, reps[0]),
                                   ("groups filtered", GROUPS_PATH + flt, reps[1])):
            b.put([gen.http("GET", path)])
            go, cpu = b.send([gen.http("GET", path)] * count)
            yield row(f"query {k(n)} {label}", "request", count, cpu, go, b.srv,
                      bytes_per=go["bytes"] // count)
        small = (10_000 if full else 2_000)
    # With silences the first read after a change has to match every alert against every silence.
    with Bed(binary, 4, **HOUR_WAIT) as b:
        b.put(gen.stamped(gen.alert_batches(small), 3600))
        b.silences(s)
        b.new_conns(1)
        q = [gen.http("GET", "/api/v2/alerts?silenced=false")]
        go, cpu = b.send(q)
        yield row(f"query {k(small)} first after {k(s)} silences", "request", 1, cpu, go, b.srv)
        go, cpu = b.send(q * 10)
        yield row(f"query {k(small)} steady with {k(s)} silences", "request", 10, cpu, go, b.srv)
        b.silences(1, first=s)
        go, cpu = b.send(q)
        yield row(f"query {k(small)} after 1 more silence of {k(s)}", "request", 1, cpu, go, b.srv)
        go, cpu = b.send([gen.http("GET", GROUPS_PATH)] * 10)
        yield row(f"query {k(small)} groups with {k(s)} silences", "request", 10, cpu, go, b.srv)


# 5 ------------------------------------------------------------------
def silences(binary, full):
    s = 10_000 if full else 1_000
    with Bed(binary, 1, **HOUR_WAIT) as b:
        go, cpu = b.send(gen.silence_posts(s))
        files = sum(os.path.getsize(os.path.join(d, f)) for d, _, fs in os.walk(b.srv.storage) for f in fs)
        yield row(f"silences create {k(s)}", "silence", s, cpu, go, b.srv, disk_bytes=files)
        go, cpu = b.send([gen.http("GET", "/api/v2/silences")] * 10)
        yield row(f"silences list of {k(s)}", "request", 10, cpu, go, b.srv, bytes_per=go["bytes"] // 10)
        go, cpu = b.send([gen.http("GET", "/api/v2/silences?filter=alertname%3D%22TargetDown%22")] * 10)
        yield row(f"silences list filtered of {k(s)}", "request", 10, cpu, go, b.srv)
        go, cpu = b.send([gen.http("GET", "/metrics")] * 50)
        yield row(f"metrics scrape with {k(s)} silences", "request", 50, cpu, go, b.srv)
        ids = [x["id"] for x in b.srv.silences()]
        go, cpu = b.send([gen.http("GET", f"/api/v2/silence/{ids[i * 7 % s]}") for i in range(5_000)])
        yield row(f"silence get one of {k(s)}", "request", 5_000, cpu, go, b.srv)
        go, cpu = b.send([gen.http("DELETE", f"/api/v2/silence/{i}") for i in ids])
        yield row(f"silences expire {k(s)}", "silence", s, cpu, go, b.srv)


# 6 ------------------------------------------------------------------
def notify(binary, full):
    """paced: each group flushes group_wait after its first alert arrived, so flushes come in the
    rhythm of the POSTs. burst: the dispatcher is held back by --dispatch.start-delay until all
    groups are overdue, so that all of them flush at one moment."""
    for g, burst in (((1_000, False), (1_000, True), (10_000, True)) if full else ((1_000, False), (1_000, True))):
        n = g * 5
        wait = 6 if g <= 1_000 else 20
        flags = [f"--dispatch.start-delay={wait}s"] if burst else []
        with Bed(binary, 4, flags, group_wait="1s" if burst else f"{wait}s", group_interval="1h",
                 group_by=("alertname", "cluster", "namespace", "bench_group")) as b:
            started = time.time() - (time.perf_counter() - b.srv.t_exec)
            starts = stamp(-0.5)
            alerts = [gen.alert(i, starts, 5, {"bench_group": f"g{i // 5:06d}"}) for i in range(n)]
            reqs = [gen.http("POST", "/api/v2/alerts", json.dumps(alerts[a:a + 64]).encode())
                    for a in range(0, n, 64)]
            b.load.plan(gen.stamped(reqs, 3600))
            t0 = time.time()
            b.load.go()
            t1 = time.time()
            due = started + wait if burst else t1 + wait
            b.srv.settle(timeout=max(0.3, (started if burst else t0) + wait - 0.7 - t1))
            early = b.sink.stats()["count"]
            host.reset_peak(b.srv.pid)
            c = b.srv.cpu()
            end = time.monotonic() + wait + 120
            while b.sink.stats()["count"] < g and time.monotonic() < end:
                time.sleep(0.05)
            b.srv.settle()
            cpu = b.srv.cpu() - c
            time.sleep(0.5)
            st = b.sink.stats()
            yield row(f"notify {k(g)} groups of 5 {'burst' if burst else 'paced'}", "notification", g, cpu,
                      None, b.srv, wall_s=st["last"] - st["first"], delivered=st["count"],
                      before_sample=early, post_s=t1 - t0, p50_late_s=st["p50"] - due if burst else None,
                      last_late_s=st["last"] - due, max_conns=st["max_conns"],
                      body_bytes=st["bytes"] // max(1, st["count"]))


def flush(binary, full):
    """steady: groups come round every group_interval and find nothing to send, which is what a
    quiet installation does all day. one group: a single notification of many alerts."""
    n, interval, turns = (100_000, 15, 3) if full else (10_000, 6, 3)
    with Bed(binary, 4, group_wait="1s", group_interval=f"{interval}s", repeat="24h") as b:
        b.put(gen.stamped(gen.alert_batches(n), 3600))
        want = (n + gen.PER_GROUP - 1) // gen.PER_GROUP
        end = time.monotonic() + 60
        while b.sink.stats()["count"] < want and time.monotonic() < end:
            time.sleep(0.2)
        time.sleep(interval)
        sent = b.sink.stats()["count"]
        c = b.srv.cpu()
        time.sleep(interval * turns)
        yield row(f"flush steady {k(n)}, nothing to send", "alert and flush", n * turns, b.srv.cpu() - c, None, b.srv,
                  sent_before=sent, sent_during=b.sink.stats()["count"] - sent)
    for n in ((1_000, 10_000, 100_000) if full else (1_000, 10_000)):
        wait = 3 if n <= 10_000 else 15
        with Bed(binary, 4, group_by=("no_such_label",), teams=0, group_wait=f"{wait}s", group_interval="1h") as b:
            b.put(gen.stamped(gen.alert_batches(n), 3600))
            t1, early = time.time(), b.sink.stats()["count"]
            host.reset_peak(b.srv.pid)
            c = b.srv.cpu()
            end = time.monotonic() + wait + 60
            while b.sink.stats()["count"] < 1 and time.monotonic() < end:
                time.sleep(0.1)
            b.srv.settle()
            st = b.sink.stats()
            yield row(f"flush one group of {k(n)}", "alert", n, b.srv.cpu() - c, None, b.srv, before_sample=early,
                      delivered=st["count"], body_bytes=st["bytes"], last_late_s=st["last"] - t1 - wait)


# 7 ------------------------------------------------------------------
def memory(binary, full):
    n, waves = (100_000, 3) if full else (10_000, 3)
    rest = 20 if full else 10
    flags = ["--alerts.gc-interval=2s", "--dispatch.maintenance-interval=2s"]
    with Bed(binary, 4, flags, group_wait="1s", group_interval="12s", repeat="24h") as b:
        empty = b.srv.rss()
        for w in range(1, waves + 1):
            # Every wave brings new pods: nothing can be reused from the wave before.
            batches = gen.alert_batches(n, first=(w - 1) * n)
            b.load.plan(gen.stamped(batches, 3600))
            b.load.go()
            time.sleep(rest)
            up = b.srv.rss()
            b.load.plan(gen.stamped(batches, -0.5))
            b.load.go()
            time.sleep(5)
            end = time.monotonic() + 90
            while b.srv.metric("alertmanager_dispatcher_aggregation_groups") and time.monotonic() < end:
                time.sleep(1)
            left = len(b.srv.alerts())
            time.sleep(rest)
            yield row(f"memory {k(n)} wave {w}", "alert", n, None, None, b.srv, empty_mib=empty, active_mib=up,
                      resolved_mib=b.srv.rss(), left=left,
                      groups_left=b.srv.metric("alertmanager_dispatcher_aggregation_groups"),
                      bytes_per_alert=(up - empty) * 1048576 / n)


# 8 ------------------------------------------------------------------
def startup(binary, full):
    s = 10_000 if full else 1_000
    flags = ["--data.retention=120h"]
    with Sink() as sink:
        conf = gen.config(sink.port, group_wait="1s", group_interval="1h",
                          group_by=("alertname", "cluster", "namespace", "pod"))
        first = Server(binary, conf, flags)
        empty_ready = first.wait_ready()
        empty_cpu = first.cpu()
        load = Load(first.port, 4, first.dir)
        load.plan(gen.silence_posts(s))
        load.go()
        sink.reset()
        load.plan(gen.stamped(gen.alert_batches(s, first=5_000_000), 3600))
        load.go()
        end = time.monotonic() + 120
        while sink.stats()["count"] < s and time.monotonic() < end:
            time.sleep(0.2)
        first.settle()
        load.close()
        t = time.perf_counter()
        first.stop()
        stop_s = time.perf_counter() - t
        size = sum(os.path.getsize(os.path.join(d, f)) for d, _, fs in os.walk(first.storage) for f in fs)
        yield row("startup empty", "start", 1, empty_cpu, None, None, wall_s=empty_ready)
        ready, cpus, rss, got = [], [], 0, 0
        for _ in range(5):
            again = Server(binary, conf, flags, data=first.storage)
            ready.append(again.wait_ready())
            cpus.append(again.cpu())
            rss = again.rss()
            got = int(again.metric("alertmanager_silences", state="active"))
            again.end()
        first.end()
        yield row(f"startup {k(s)} silences {k(s)} nflog", "start", 1, statistics.median(cpus), None, None,
                  wall_s=statistics.median(ready), rss_mib=rss, silences_loaded=got,
                  snapshot_bytes=size, stop_s=stop_s)


def idle_cluster(binary, full):
    n, s, secs = (10_000, 1_000, 30) if full else (2_000, 200, 30)
    with Sink() as sink:
        nodes = cluster(binary, gen.config(sink.port, **HOUR_WAIT), 3, ["--cluster.settle-timeout=5s"])
        try:
            loads = [Load(m.port, 1, m.dir) for m in nodes]
            loads[0].plan(gen.silence_posts(s))
            loads[0].go()
            reqs = gen.stamped(gen.alert_batches(n), 7200)
            for l in loads:
                l.plan(reqs)
                l.go()
                l.close()
            end = time.monotonic() + 90
            while time.monotonic() < end:
                got = [len(m.silences()) for m in nodes]
                if min(got) >= s:
                    break
                time.sleep(0.5)
            for m in nodes:
                m.settle(timeout=10)
                m.hang_up()
            time.sleep(3)
            parts = []
            # Two windows: between full syncs (each minute by default) and over a whole minute or more.
            for label, dur in (("idle", secs), ("idle incl. full sync", 75 if full else 65)):
                c = [m.cpu() for m in nodes]
                net = host.loopback_counters()
                sw = _switches(nodes)
                t = time.monotonic()
                time.sleep(dur)
                el = time.monotonic() - t
                cpu = sum(m.cpu() for m in nodes) - sum(c)
                net = [x - y for x, y in zip(host.loopback_counters(), net)]
                parts.append(row(f"cluster {label} {k(n)} alerts {k(s)} silences", "node-second", 3 * el, cpu,
                                 None, None, wall_s=el, rss_mib=sum(m.rss() for m in nodes) / 3,
                                 lo_bytes_per_s=net[0] / el if host.private_net else None,
                                 lo_packets_per_s=net[1] / el if host.private_net else None,
                                 switches_per_s=(_switches(nodes) - sw) / el / 3, silences=got))
            yield from parts
        finally:
            for m in nodes:
                m.end()


def _switches(nodes):
    total = 0
    for m in nodes:
        for t in os.listdir(f"/proc/{m.pid}/task"):
            try:
                for line in open(f"/proc/{m.pid}/task/{t}/status"):
                    if line.startswith("voluntary_ctxt_switches"):
                        total += int(line.split()[1])
            except OSError:
                pass
    return total


# 9 ------------------------------------------------------------------
def _q(xs, f):
    xs = sorted(xs)
    return xs[round((len(xs) - 1) * f)] if xs else None


def cluster_speed(binary, full):
    count, ncount = (200, 60) if full else (60, 20)
    n = 10_000 if full else 2_000
    with Sink() as sink:
        conf = gen.config(sink.port, group_wait="0s", group_interval="1h", teams=0,
                          group_by=("alertname", "pod"))
        nodes = cluster(binary, conf, 3, ["--cluster.settle-timeout=2s", "--cluster.peer-timeout=15s"])
        try:
            def seen(node, sid, t0):
                while time.perf_counter() - t0 < 90:
                    if node.get(f"/api/v2/silence/{sid}").status == 200:
                        return time.perf_counter() - t0
                    time.sleep(0.003)
                return None

            both, each = [], []
            starts, ends = stamp(-1), stamp(7200)
            with concurrent.futures.ThreadPoolExecutor(2) as pool:
                for i in range(count):
                    # Spread the requests over the gossip period instead of falling in step with it.
                    time.sleep((i * 0.0377) % 0.2)
                    sid = nodes[0].add_silence(json.dumps(gen.silence(i, starts, ends)))
                    t0 = time.perf_counter()
                    got = list(pool.map(lambda m: seen(m, sid, t0), nodes[1:]))
                    each += [g for g in got if g is not None]
                    both.append(max(g if g is not None else 90.0 for g in got))
            yield row("cluster silence visible on both peers", "silence", count, None, None, None,
                      p50_ms=_q(both, .5) * 1e3, p99_ms=_q(both, .99) * 1e3, max_ms=max(both) * 1e3,
                      p50_one_ms=_q(each, .5) * 1e3, missing=sum(b >= 90 for b in both))

            # A notification on the first node (position 0 does not wait) and its log entry on a peer.
            st = nodes[0].status()["cluster"]
            name_of = [m.status()["cluster"]["name"] for m in nodes]
            first = nodes[name_of.index(sorted(p["name"] for p in st["peers"])[0])]
            others = [m for m in nodes if m is not first]
            metric = "alertmanager_nflog_gossip_messages_propagated_total"
            lags = []
            for i in range(ncount):
                base = [m.metric(metric) for m in others]
                before = sink.stats()["count"]
                body = [gen.alert(9_000_000 + i, stamp(-1))]
                req = json.dumps(body).replace(gen.ENDS.decode(), stamp(3600))
                first.post("/api/v2/alerts", req)
                end = time.monotonic() + 30
                while sink.stats()["count"] == before and time.monotonic() < end:
                    time.sleep(0.001)
                t0 = sink.stats()["last"]
                worst = 0.0
                for m, was in zip(others, base):
                    while m.metric(metric) <= was and time.monotonic() < end:
                        time.sleep(0.004)
                    worst = max(worst, time.time() - t0)
                lags.append(worst)
                if sum(x > 25 for x in lags) > 2:
                    break  # entries do not arrive, or the metric is missing
            yield row("cluster nflog entry on both peers", "entry", len(lags), None, None, None,
                      p50_ms=_q(lags, .5) * 1e3, p99_ms=_q(lags, .99) * 1e3, max_ms=max(lags) * 1e3)
        finally:
            for m in nodes:
                m.end()
        nodes = cluster(binary, gen.config(sink.port, **HOUR_WAIT), 3, ["--cluster.settle-timeout=2s"])
        try:
            loads = [Load(m.port, 1, m.dir) for m in nodes]
            batches = gen.alert_batches(n)
            for r in (0, 1):
                reqs = gen.stamped(batches, 3600 + 60 * r)
                for l in loads:
                    l.plan(reqs)
                    l.go()
            for m in nodes:
                m.settle(timeout=10)
            c = sum(m.cpu() for m in nodes)
            rounds = 5
            t = time.monotonic()
            for r in range(rounds):
                reqs = gen.stamped(batches, 3800 + 60 * r)
                for l in loads:
                    l.plan(reqs)
                    l.go()
            wall = time.monotonic() - t
            for m in nodes:
                m.settle(timeout=5)
            cpu = sum(m.cpu() for m in nodes) - c
            for l in loads:
                l.close()
            yield row(f"cluster refresh {k(n)} on each of 3", "alert (each node)", n * rounds * 3, cpu, None, None,
                      wall_s=wall, rss_mib=sum(m.rss() for m in nodes) / 3)
        finally:
            for m in nodes:
                m.end()


def cluster_burst(binary, full):
    """What one node creates in a burst: how long until the others have it all, and, where all
    nodes hold the same alerts, how many notifications go out more than once."""
    s, g = (1_000, 5_000) if full else (200, 500)
    with Sink() as sink:
        nodes = cluster(binary, gen.config(sink.port, **HOUR_WAIT), 3, ["--cluster.settle-timeout=2s"])
        try:
            load = Load(nodes[0].port, 4, nodes[0].dir)
            load.plan(gen.silence_posts(s))
            go = load.go()
            t0 = time.monotonic()
            load.close()
            marks = {}
            while time.monotonic() - t0 < 150 and 1.0 not in marks:
                least = min(m.metric("alertmanager_silences", state="active") for m in nodes[1:])
                for part in (0.5, 0.9, 1.0):
                    if least >= s * part:
                        marks.setdefault(part, time.monotonic() - t0)
                time.sleep(0.25)
            yield row(f"cluster burst of {k(s)} silences", "silence", s, None, None, None,
                      wall_s=marks.get(1.0, 150.0), create_s=go["wall_s"], half_s=marks.get(0.5),
                      p90_s=marks.get(0.9), complete=1.0 in marks)
        finally:
            for m in nodes:
                m.end()
        conf = gen.config(sink.port, group_wait="2s", group_interval="5m", group_by=("alertname", "pod"))
        nodes = cluster(binary, conf, 3, ["--cluster.settle-timeout=2s"])
        try:
            sink.reset()
            reqs = gen.stamped(gen.alert_batches(500), 7200)
            for m in nodes:
                with Load(m.port, 1, m.dir) as load:
                    load.plan(reqs)
                    load.go()
            end = time.monotonic() + 60
            while time.monotonic() < end:
                entries = sum(m.metric("alertmanager_nflog_gossip_messages_propagated_total") for m in nodes)
                if entries >= 500 * 2:
                    break
            yield row("cluster burst of 500 log entries", "entry", 500, None, None, None,
                      after_last_delivery_s=time.time() - sink.stats()["last"], complete=entries >= 500 * 2)
        finally:
            for m in nodes:
                m.end()
        wait = 8
        conf = gen.config(sink.port, group_wait=f"{wait}s", group_interval="5m", group_by=("alertname", "pod"))
        nodes = cluster(binary, conf, 3, ["--cluster.settle-timeout=2s"])
        try:
            sink.reset()
            reqs = gen.stamped(gen.alert_batches(g), 7200)
            loads = [Load(m.port, 1, m.dir) for m in nodes]
            t0 = time.time()
            with concurrent.futures.ThreadPoolExecutor(3) as pool:
                for l in loads:
                    l.plan(reqs)
                list(pool.map(lambda l: l.go(), loads))
            for l in loads:
                l.close()
            c = sum(m.cpu() for m in nodes)
            counts = {}
            for at in (wait + 13, wait + 28, wait + 50):
                time.sleep(max(0, t0 + at - time.time()))
                counts[at] = sink.stats()["count"]
            yield row(f"cluster burst of {k(g)} notifications", "group", g, sum(m.cpu() for m in nodes) - c,
                      None, None, delivered=counts[wait + 50], after_first_node=counts[wait + 13],
                      after_second_node=counts[wait + 28], duplicates=counts[wait + 50] - g)
        finally:
            for m in nodes:
                m.end()


# 10 -----------------------------------------------------------------
def scaling(binary, full):
    for n in ((1_000, 10_000, 100_000) if full else (1_000, 10_000)):
        rounds = max(1, 200_000 // n) if full else max(1, 50_000 // n)
        with Bed(binary, 4, **HOUR_WAIT) as b:
            batches = gen.alert_batches(n)
            go, cpu = b.send(gen.stamped(batches, 3600))
            yield row(f"scale alerts N={k(n)} new", "alert", n, cpu, go, b.srv)
            reqs = [q for i in range(rounds) for q in gen.stamped(batches, 3660 + 60 * i)]
            go, cpu = b.send(reqs)
            yield row(f"scale alerts N={k(n)} refresh", "alert", n * rounds, cpu, go, b.srv)
            b.new_conns(1)
            reps = max(2, 100_000 // n) if n < 100_000 else 3
            b.put([gen.http("GET", "/api/v2/alerts")])
            for what, path in (("query", "/api/v2/alerts"), ("groups", GROUPS_PATH)):
                go, cpu = b.send([gen.http("GET", path)] * reps)
                yield row(f"scale alerts N={k(n)} {what}", "alert returned", n * reps, cpu, go, b.srv)
    n = 2_000
    for s in ((0, 1_000, 10_000, 50_000) if full else (0, 1_000, 5_000)):
        with Bed(binary, 4, group_wait="1h", group_interval="1h") as b:
            batches = gen.alert_batches(n)
            if s:
                go, cpu = b.send(gen.silence_posts(s))
                yield row(f"scale silences S={k(s)} create", "silence", s, cpu, go, b.srv)
            b.put(gen.stamped(batches, 3600))
            go, cpu = b.send([q for i in range(10) for q in gen.stamped(batches, 3660 + 60 * i)])
            yield row(f"scale silences S={k(s)} refresh", "alert", n * 10, cpu, go, b.srv)
            b.new_conns(1)
            q = [gen.http("GET", "/api/v2/alerts")]
            go, cpu = b.send(q)
            yield row(f"scale silences S={k(s)} first query of {k(n)}", "alert", n, cpu, go, b.srv)
            go, cpu = b.send(q * 5)
            yield row(f"scale silences S={k(s)} steady query of {k(n)}", "alert", n * 5, cpu, go, b.srv)
            go, cpu = b.send([gen.http("GET", "/metrics")] * 20)
            yield row(f"scale silences S={k(s)} metrics scrape", "request", 20, cpu, go, b.srv)
    # Silences that are over stay until --data.retention has passed.
    s = 10_000 if full else 1_000
    with Bed(binary, 4, group_wait="1h", group_interval="1h") as b:
        b.silences(s)
        ids = [x["id"] for x in b.srv.silences()]
        b.put([gen.http("DELETE", f"/api/v2/silence/{i}") for i in ids])
        b.put(gen.stamped(gen.alert_batches(n), 3600))
        b.new_conns(1)
        q = [gen.http("GET", "/api/v2/alerts")]
        go, cpu = b.send(q)
        yield row(f"scale silences expired={k(s)} first query of {k(n)}", "alert", n, cpu, go, b.srv)
    # One group that keeps growing, and one alert per group.
    for n, by, what in (((10_000, ("cluster_all",), "one group"), (10_000, ("alertname", "pod"), "a group each"))
                        + (((100_000, ("cluster_all",), "one group"), (100_000, ("alertname", "pod"), "a group each"))
                           if full else ())):
        with Bed(binary, 4, group_by=by, teams=0, **HOUR_WAIT) as b:
            go, cpu = b.send(gen.stamped(gen.alert_batches(n), 3600))
            yield row(f"scale grouping N={k(n)} {what}", "alert", n, cpu, go, b.srv)
            b.new_conns(1)
            b.put([gen.http("GET", GROUPS_PATH)])
            go, cpu = b.send([gen.http("GET", GROUPS_PATH)] * 2)
            yield row(f"scale grouping N={k(n)} {what}, groups query", "alert returned", n * 2, cpu, go, b.srv)


ALL = {
    "ordinary": ordinary,
    "ordinary-minute": steady.ordinary_minute,
    "steady-traffic": steady.steady_traffic,
    "http": http,
    "ingest-new": ingest_new,
    "ingest-refresh": ingest_refresh,
    "ingest-muted": ingest_muted,
    "query": query,
    "silences": silences,
    "notify": notify,
    "flush": flush,
    "mail": mail,
    "memory": memory,
    "startup": startup,
    "idle-cluster": idle_cluster,
    "cluster": cluster_speed,
    "cluster-burst": cluster_burst,
    "scaling": scaling,
    "large-tls": large.large_tls,
    "large-config": large.large_config,
    "large-silences": large.large_silences,
    "large-unindexed": large.large_unindexed,
    "large-routes": large.large_routes,
    "large-traffic": large.large_traffic,
    "host-lists": host_lists,
}
