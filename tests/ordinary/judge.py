"""Judges the record of an ordinary hour against its script."""

import json
import re
import statistics
from collections import Counter
from datetime import datetime
from itertools import pairwise

from .script import (
    CRITICAL_REPEAT,
    FAULTS,
    FOR,
    GROUP_INTERVAL,
    GROUP_WAIT,
    KEY,
    OUTAGE,
    SILENCES,
    WATCHDOG_REPEAT,
    episodes,
)


def key(alert):
    return tuple(alert["labels"].get(label) for label in KEY)


def clock(seconds):
    return f"{int(seconds // 60)}:{int(seconds % 60):02d}"


class Truth:
    """The script, with the moments at which Prometheus first posted each start and end."""

    def __init__(self, began, posts):
        posted = [(key(a), post["at"], datetime.fromisoformat(a["endsAt"]).timestamp() - began)
                  for post in posts for a in post["alerts"]]
        self.firings, self.posted = [], posted
        for *labels, on, off in episodes():
            own = [(at, end > at) for k, at, end in posted if k == tuple(labels) and on * 60 <= at < off * 60 + 90]
            if start := next((at for at, fires in own if fires), None):
                end = next((at for at, fires in own if not fires and at > off * 60), None)
                self.firings.append((tuple(labels), start, end or off * 60, end is not None))

    def fires(self, alert, at, longer=0):
        return any(k == alert and start <= at < end + longer for k, start, end, _ in self.firings)

    def has_valid_post(self, alert, at):
        return any(k == alert and sent <= at < end for k, sent, end in self.posted)

    def muted(self, alert, at):
        return (any(alert[KEY.index(label)] == value and start * 60 <= at < end * 60
                    for label, value, start, _, end in SILENCES)
                or alert[3] == "info" or (alert[3] == "warning" and self.fires((*alert[:3], "critical"), at)))


def compare(truth, messages, length):
    """What is amiss in one installation's messages, as (kind, time, alert or group), and the delays."""
    remarks, delays = [], {"firing": [], "resolved, posted": [], "resolved, expired": []}
    heard = [(key(a), m["at"], a["status"]) for m in messages for a in m["body"]["alerts"] if key(a)[0] in FOR]
    bound = GROUP_INTERVAL + GROUP_WAIT + 15
    for alert, start, end, posted in truth.firings:
        again = min((s for k, s, _, _ in truth.firings if k == alert and s > start), default=length)
        own = [(at, status) for k, at, status in heard if k == alert and start <= at < again]
        audible = [at for at in range(int(start), int(min(end, length))) if not truth.muted(alert, at)]
        told = next((at for at, status in own if status == "firing"), None)
        closed = next((at for at, status in own if status == "resolved" and at >= end - 1), None)
        if not audible:
            continue
        if not told:
            remarks.append(("lost" if len(audible) > bound else "over before it was told", start, alert))
            continue
        delays["firing"].append(told - audible[0])
        if told - audible[0] > bound and not OUTAGE[1] <= told / 60 < OUTAGE[1] + 0.5:
            remarks.append(("late", told, alert))
        if closed:
            delays["resolved, posted" if posted else "resolved, expired"].append(closed - end)
            if closed - end > bound + (0 if posted else 240):
                remarks.append(("resolved late", closed, alert))
        elif own[-1][1] == "firing" and end + bound < again and not truth.muted(alert, end):
            remarks.append(("never resolved", end, alert))
    for alert, at, status in heard:
        if status == "resolved" and truth.fires(alert, at) and truth.fires(alert, at + 1):
            kind = "false resolved" if truth.has_valid_post(alert, at) else "resolved while Prometheus was silent"
            remarks.append((kind, at, alert))
        elif status == "firing" and not truth.fires(alert, at, longer=240):
            remarks.append(("listed as firing long after its end", at, alert))
        elif status == "firing" and truth.muted(alert, at) and truth.muted(alert, at - 5):
            remarks.append(("told though muted", at, alert))
    last = {}
    for message in messages:
        at, body = message["at"], message["body"]
        content = {(a["fingerprint"], a["status"]) for a in body["alerts"]}
        then, known = last.get(body["groupKey"], (0, set()))
        last[body["groupKey"]] = at, content
        repeat = {"watchdog": WATCHDOG_REPEAT, "critical": CRITICAL_REPEAT}.get(body["receiver"], length)
        if content <= known and at - then < repeat - 20:
            snoozed = any(truth.muted(key(a), max(then, at - bound)) and not truth.muted(key(a), at)
                          for a in body["alerts"])
            remarks.append(("told again after a silence" if snoozed else "duplicate", at,
                            (body["receiver"], *body["groupLabels"].values())))
    return remarks, delays


def judge(out):
    record = [json.loads(line) for line in (out / "record.jsonl").read_text().splitlines()]

    def notes(kind, site=None):
        return [note for note in record if note["kind"] == kind and site in (None, note.get("site"))]

    began, wrong = record[0]["began"], 0
    truth = Truth(began, notes("post"))
    print(f"\n{len(truth.firings)} firings of {len({firing[0] for firing in truth.firings})} alerts")
    for site in ("carillon-3", "am-3", "carillon-1", "am-1"):
        messages, refused = notes("message", site), notes("refused", site)
        remarks, delays = compare(truth, messages, record[-1]["at"])
        print(f"\n{site}: {len(messages)} messages, and {len(refused)} attempts during the outage")
        for kind, at, subject in sorted(remarks):
            print(f"  {kind.upper()} at {clock(at)}:", *subject)
            wrong += site.startswith("carillon") and kind in FAULTS
        for kind, values in delays.items():
            if values:
                print(f"  delay of {kind}: {len(values)}, median {statistics.median(values):.0f} s,"
                      f" longest {max(values):.0f} s")
        beats = [m["at"] for m in messages if m["body"]["receiver"] == "watchdog"]
        print("  seconds between Watchdogs:", *(round(b - a) for a, b in pairwise(beats)))
        for note in notes("report", site):
            rows = note["report"]["receivers"]
            got = Counter((m["body"]["receiver"], m["body"]["status"]) for m in messages if m["at"] < note["at"])
            said = Counter({(row["receiver"], s): row[s] for row in rows for s in ("firing", "resolved")})
            # A kill loses the last second of the decision log. In a cluster the peers have noted those messages.
            kills = [kill["at"] for kill in notes("killed", site) if site.endswith("-1")]
            unwritten = Counter((m["body"]["receiver"], m["body"]["status"]) for m in messages
                                if any(0 <= at - m["at"] <= 1 for at in kills))
            wrong += bool(said - got or got - said - unwritten)
            print(f"  report: {said.total()} messages, {sum(row['failedAttempts'] for row in rows)} failed attempts;",
                  "as the webhook counts" if said == got else f"TOO MANY {said - got}, TOO FEW {got - said}",
                  f"({unwritten.total()} in the second before a kill)")
        for note in notes("used", site):
            for n, lives in enumerate(note["nodes"]):
                levels = Counter(re.findall(r"level=(\w+)", (out / f"{site}.{n}/log").read_text()))
                if not all(lives):
                    print(f"  node {n} ENDED BY ITSELF")
                    wrong += site.startswith("carillon")
                    continue
                print(f"  node {n}: CPU {sum(life['cpu'] for life in lives):.1f} s,"
                      f" peak RSS {max(life['rss'] for life in lives) / 2**20:.0f} MiB,"
                      f" written {sum(life['written'] for life in lives) / 2**20:.2f} MiB, log {dict(levels)}")
    for note in notes("shadow"):
        report, heard = note["report"], notes("message", "shadow") + notes("refused", "shadow")
        print(f"\nshadow of am-3: {len(heard)} messages; members {note['members']}, positions {note['positions']}")
        for line in report["receivers"] + report["differences"] + report["gaps"]:
            print(" ", line)
        wrong += bool(heard) + ((note["members"], note["positions"]) != ([3] * 3, [0, 1, 2])) + (not all(note["silences"]))
        wrong += sum(row["onlyAlertmanager"] for row in report["receivers"]) + (not any(row["both"] for row in report["receivers"]))
    print("\nCarillon's rules:")
    for series in (series for note in notes("rules") for series in note["series"]):
        print(" ", *(series["metric"].get(label, "") for label in ("alertstate", "alertname", "job", "instance")),
              clock(series["values"][0][0] - began), "to", clock(series["values"][-1][0] - began))
    for note in notes("trouble"):
        print(f"TROUBLE at {clock(note['at'])}, {note['site']}: {note['text']}")
        wrong += not note["site"].startswith("am")
    print("\nverdict:", f"{wrong} wrong" if wrong else "right")
    return int(wrong > 0)
