"""Knows what should have been notified and judges what the sink received.

Facts: every firing episode of an alert is a fact "(alert, episode) fires"; its
end is a fact "(alert, episode) resolved".  The facts of one group that become
true in the same call are one expected notification.

A notification is
  useful    when it says at least one true fact that no earlier one notified,
  spurious  when it says "resolved" of an alert that is firing in the oracle, or
            lists no firing alert while one that the receiver knows still fires,
  misrouted when it has an alert of another site; it then notifies nothing,
  duplicate when it says nothing new (and is not spurious),
  stale     (a kind of duplicate) when it says "firing" of an episode whose
            "resolved" has already been notified.
The repeat interval is far longer than any run, so no repeat is ever due.
"""
import collections

LATE = 120.0                            # seconds from an alert's first post to its first page
SECOND_TEAM = "second-team"             # the receiver to which an alert can move


def is_misrouted(r):
    """The URL of a site's receiver begins with the value of its alerts' label `site`."""
    sites = {a["labels"]["site"] for a in r["msg"].get("alerts", []) if "site" in a["labels"]}
    return any(not r["path"].startswith("/%s/" % site) for site in sites)


def receiver_prefix(r):
    """What the second team is told are facts of their own, whose keys and groups have this prefix."""
    return SECOND_TEAM + "/" if r["msg"].get("receiver") == SECOND_TEAM else ""


class Oracle:
    def __init__(self):
        self.facts = []                 # dict(kind, key, ep, group, t, batch, ...)
        self.index = {}                 # (kind, key, ep) -> fact
        self.batch = 0
        self.silenced = []              # (predicate over labels, from t): must not be notified

    def record(self, now, pairs, labels, firing):
        self.batch += 1
        for key, ep in pairs:
            f = {"kind": "firing" if firing else "resolved", "key": key, "ep": ep,
                 "group": labels[key]["group"], "t": now, "batch": self.batch, "notified": None, "answered": None}
            self.facts.append(f)
            self.index[(f["kind"], key, ep)] = f

    def move(self, now, key, ep):
        """A new route gives this firing alert to the second team, which must be notified. It leaves its old group."""
        old = self.index[("firing", key, ep)]
        old["moved"] = now
        prefix = SECOND_TEAM + "/"
        self.record(now, [(prefix + key, ep)], {prefix + key: {"group": prefix + old["group"]}}, True)

    @classmethod
    def load(cls, saved):
        o = cls()
        o.facts = saved["facts"]
        o.index = {(f["kind"], f["key"], f["ep"]): f for f in o.facts}
        o.silenced = [tuple(x) for x in saved["silenced"]]
        return o

    def silence(self, group, since):
        self.silenced.append((group, since))

    def has_open_firing(self, groups, t):
        """Whether an alert of these groups was notified as firing, and still fires there at `t`."""
        def has_ended(f):
            end = self.index.get(("resolved", f["key"], f["ep"]))
            return (end is not None and end["t"] <= t + 0.25) or ("moved" in f and f["moved"] <= t)
        return any(f["kind"] == "firing" and f["group"] in groups and f["notified"] is not None and not has_ended(f)
                   for f in self.facts)

    def judge(self, log, accept_aborted=True, mute_groups=()):
        """accept_aborted: a request read in full counts as delivered even when
        the client went away before the answer (an e-mail already queued)."""
        last = {}
        believed = {}                   # key -> what the receiver was notified last
        out = {"notifications": 0, "by_node": collections.Counter(), "duplicates": 0, "spurious_notifications": 0,
               "spurious_alerts": 0, "stale_firing": 0, "useful": 0, "aborted": 0, "failed": 0, "silenced_notified": 0,
               "dup_list": [], "spurious_list": [], "unknown": 0, "misrouted": 0}
        for f in self.facts:
            f["notified"] = f["answered"] = None
        for r in log:
            if r["aborted"]:
                out["aborted"] += 1
            if not r["accepted"]:
                out["failed"] += 1
                continue
            out["notifications"] += 1
            out["by_node"][r["node"]] += 1
            if is_misrouted(r):
                out["misrouted"] += 1
                continue
            new = spurious = stale = False
            groups = set()
            content = []
            for a in r["msg"].get("alerts", []):
                key = receiver_prefix(r) + a["labels"].get("instance", "")
                group = receiver_prefix(r) + a["labels"].get("group", "")
                groups.add(group)
                try:
                    ep = int(a.get("annotations", {}).get("episode", "0"))
                except ValueError:
                    ep = 0
                content.append("%s/%s:%s" % (key, ep, a["status"]))
                believed[key] = a["status"]
                f = self.index.get((a["status"], key, ep))
                if f is None or f["t"] > r["t"] + 0.25:
                    if a["status"] == "resolved" and ("firing", key, ep) in self.index:
                        spurious = True
                        out["spurious_alerts"] += 1
                        # The receiver now believes it resolved: a later
                        # "firing" repairs that but was caused by the fault.
                    else:
                        out["unknown"] += 1
                    continue
                if a["status"] == "firing":
                    g = self.index.get(("resolved", key, ep))
                    if g is not None and g["notified"] is not None:
                        stale = True
                if f["notified"] is None:
                    f["notified"] = r["t"]
                    f["node"] = r["node"]
                    new = True
                if not r["aborted"] and r["code"] == 200 and f["answered"] is None:
                    f["answered"] = r["done"]
            group = ",".join(sorted(map(str, groups)))
            if not any(a["status"] == "firing" for a in r["msg"].get("alerts", [])):
                spurious = spurious or self.has_open_firing(groups, r["t"])
            for g, since in self.silenced:
                if g in groups and r["t"] > since + 1.0:
                    out["silenced_notified"] += 1
            prev = last.get(group)
            if new:
                out["useful"] += 1
            if spurious:
                out["spurious_notifications"] += 1
                out["spurious_list"].append({"t": r["t"], "group": group, "node": r["node"], "content": content[:4],
                                             "mixed": new})
            if stale:
                out["stale_firing"] += 1
            if not new and not spurious:
                out["duplicates"] += 1
                why = "no earlier notification"
                if prev is not None:
                    gap = r["t"] - prev["t"]
                    if stale:
                        why = "stale firing after resolved"
                    elif prev.get("stale"):
                        why = "resolved again after stale firing"
                    elif prev.get("spurious"):
                        why = "refire after spurious resolved"
                    elif prev["aborted"]:
                        why = "earlier request was cut off"
                    elif prev["done"] is None or prev["done"] > r["t"]:
                        why = "earlier request was still in progress"
                    elif prev["node"] == r["node"]:
                        why = "same node again"
                    else:
                        why = "other node had already sent it"
                    why_gap = round(gap, 2)
                else:
                    why_gap = None
                out["dup_list"].append({"t": r["t"], "group": group, "node": r["node"], "why": why, "gap": why_gap,
                                        "prev": prev["node"] if prev else None, "content": content[:4]})
            last[group] = {"t": r["t"], "node": r["node"], "aborted": r["aborted"], "done": r["done"],
                           "spurious": spurious, "stale": stale}
        # expected and lost, counted in notifications
        batches = collections.OrderedDict()
        for f in self.facts:
            if f["group"] in mute_groups:
                continue
            if f["kind"] == "resolved":
                fire = self.index.get(("firing", f["key"], f["ep"]))
                if fire is not None and fire["notified"] is None:
                    continue            # the receiver never knew of it
            batches.setdefault((f["group"], f["batch"]), []).append(f)
        out["expected"] = len(batches)
        lost = [b for b in batches.values() if any(f["notified"] is None for f in b)]
        out["lost"] = len(lost)
        out["lost_list"] = [{"group": b[0]["group"], "kind": b[0]["kind"], "t": b[0]["t"],
                             "alerts": [f["key"] for f in b if f["notified"] is None][:4]} for b in lost]
        out["lost_firing"] = sum(1 for b in lost if b[0]["kind"] == "firing")
        out["late"] = sum(1 for b in batches.values() if b not in lost and b[0]["kind"] == "firing"
                          and any(f["notified"] - f["t"] > LATE for f in b))
        out["delivered"] = out["expected"] - out["lost"]
        out["notified_after_end"] = sum(1 for f in self.facts if f["kind"] == "firing" and f["notified"] and (
            self.index.get(("resolved", f["key"], f["ep"])) or {"t": f["notified"]})["t"] < f["notified"])
        truth = {f["key"]: f["kind"] for f in self.facts if f["group"] not in mute_groups}
        wrong = {k for k, v in truth.items() if k in believed and believed[k] != v}
        out["wrong_at_end"] = len(wrong)
        last_fact = {f["key"]: f for f in self.facts}
        out["wrong_at_end_not_lost"] = sum(1 for k in wrong if last_fact[k]["notified"] is not None)
        audible = [f for f in self.facts if f["group"] not in mute_groups]
        d = [f["notified"] - f["t"] for f in audible if f["notified"] and f["kind"] == "firing"]
        dr = [f["notified"] - f["t"] for f in audible if f["notified"] and f["kind"] == "resolved"]
        dk = [f["answered"] - f["t"] for f in audible if f["answered"] and f["kind"] == "firing"]
        out["delay_worst"] = round(max(d), 2) if d else None
        out["delay_median"] = round(sorted(d)[len(d) // 2], 2) if d else None
        out["delay_worst_completed"] = round(max(dk), 2) if dk else None
        out["never_completed"] = sum(1 for f in self.facts if f["kind"] == "firing" and f["notified"] and not f["answered"])
        out["delay_worst_resolved"] = round(max(dr), 2) if dr else None
        why = collections.Counter(x["why"] for x in out["dup_list"])
        out["dup_why"] = dict(why)
        out["by_node"] = dict(out["by_node"])
        return out
