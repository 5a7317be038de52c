"""Compares what receivers got from two programs with what was true. A finding says which of the two is worse, by figures
that may differ a little: a time of a life is a piece in which an alert fires (or is over) and is muted (or not) for good; for
each piece both are asked how soon the receiver was right, and whether it stayed so. Then each message is asked for news."""
import bisect
import collections

from .losses import Losses
from .truth import DISPUTED, FIRES, OVER, Truth

# Timers, the machine and the way there may cost so many seconds.
SLACK = 0.8
# What is younger may not have been seen yet.
FRESH = 0.4
NEVER = float("inf")


class Received:
    """What one integration received from one program."""

    def __init__(self, truth, events, deaf):
        self.events, self.deaf = events, deaf
        self.taken = [event for event in events if event["how"] in (None, "slow")]
        self.words = collections.defaultdict(list)
        for event in self.taken:
            for alert in event["message"]["alerts"]:
                self.words[truth.number(alert)].append((event["at"], alert["status"] == "firing"))

    def belief(self, alert, at):
        """Whether it fires, as last received; `None`: never notified."""
        words = self.words[alert]
        place = bisect.bisect_right(words, at, key=lambda word: word[0])
        return words[place - 1][1] if place else None

    def turns(self, alert, begin, end):
        """When the belief changed within this time, and to what."""
        belief, turns = bool(self.belief(alert, begin)), []
        for at, fires in self.words[alert]:
            if begin < at <= end and fires != belief:
                turns.append((at, fires))
                belief = fires
        return turns

    def right_from(self, alert, begin, end, fires):
        if bool(self.belief(alert, begin)) == fires:
            return begin
        return next((at for at, now in self.turns(alert, begin, end) if now == fires), NEVER)

    def wait(self, begin, end):
        """The time between, without that in which no notification could arrive."""
        if end == NEVER:
            return NEVER
        marks = sorted({begin, end, *(at for span in self.deaf for at in span if begin < at < end)})
        return sum(late - early for early, late in zip(marks, marks[1:]) if not any(first <= early < last for first, last in self.deaf))

    def longest_without(self, alert, since, begin, end):
        """The longest time without hearing that it fires, which it does since then."""
        known = [at for at, fires in self.words[alert] if fires and at <= end]
        marks = [max(since, max((at for at in known if at <= begin), default=begin)), *(at for at in known if at > begin), end]
        return max(self.wait(early, late) for early, late in zip(marks, marks[1:]))


def deaf_spans(record, receiver, index):
    """When this integration took nothing, or the programs were down. Of overlapping troubles the last in the list counts."""
    steps = [step for step in record["life"]["steps"] if step["do"] == "trouble" and (step["receiver"], step["index"]) == (receiver, index)]
    cuts = sorted({at for step in steps for at in (step["at"], step["until"])})
    hows = [[step["how"] for step in steps if step["at"] <= begin < step["until"]] for begin in cuts]
    failing = [(begin, end) for begin, end, how in zip(cuts, cuts[1:], hows) if how and how[-1] != "slow"]
    return failing + [(begin, end) for begin, end, _ in record["downs"]]


def integrations(record):
    """(receiver, index) of all configurations, and whether it always wanted to receive ends."""
    found = collections.defaultdict(list)
    for _, config in record["configs"]:
        for receiver, items in config["receivers"].items():
            for index, item in enumerate(items):
                found[receiver, index].append(item["send_resolved"])
    return {key: all(wants) and len(wants) == len(record["configs"]) for key, wants in found.items()}


class Judge:
    def __init__(self, record):
        self.record, self.truth, self.findings = record, Truth(record), []
        self.lag = record["lag"]

    def compare(self, kind, at, where, alert, figures, limit=0, **details):
        """The larger figure is worse, if by more than the limit."""
        first, second = figures
        if abs(first - second) > limit if NEVER not in figures else first != second:
            shown = [None if figure == NEVER else round(figure, 2) for figure in figures]
            self.findings.append({"kind": kind, "worse": int(second > first), "at": round(at, 2), "where": where, "alert": alert, "figures": shown, **details})

    def compare_lists(self, where, sides):
        """Each side has (kind, when, alert): whose list of a kind is longer is worse."""
        for kind in sorted({kind for side in sides for kind, _, _ in side}):
            found = [[item for item in side if item[0] == kind] for side in sides]
            cases = [(at, alert) for _, at, alert in max(found, key=len)]
            at, alert = cases[0]
            self.compare(kind, at, where, alert, [len(side) for side in found], cases=cases)

    def judge(self):
        for (receiver, index), wants_ends in integrations(self.record).items():
            where, deaf = f"{receiver}/{index}", deaf_spans(self.record, receiver, index)
            events = [[event for event in side if (event["receiver"], event["index"]) == (receiver, index)] for side in self.record["notified"]]
            received = [Received(self.truth, side, deaf) for side in events]
            for alert in range(len(self.truth.alerts)):
                for begin, end, want, interval, repeat in self.truth.pieces(receiver, alert):
                    if want is None or end - begin < 0.1 or (want == OVER and not wants_ends):
                        continue
                    if want == DISPUTED:
                        self.compare("flaps while senders disagree", begin, where, alert, [len(side.turns(alert, begin, end)) for side in received], 1)
                        continue
                    limit = interval + SLACK + self.lag
                    right = self.judge_delay(received, where, alert, begin, end, want == FIRES, limit)
                    if max(right) != NEVER:
                        self.judge_rest(received, where, alert, (begin, max(right), end), want == FIRES, interval + repeat, limit)
                self.judge_losses(received, receiver, index, alert)
            for check in (self.notified_though_muted, self.needless, self.notified_after_a_restart, self.old_annotations):
                self.compare_lists(where, [list(check(side, receiver)) for side in received])
        for at, what, answers in self.record["odd"]:
            good = [status == 200 for status, _ in answers]
            self.add_view(f"answer to {what}", at, None, [str(answer)[:300] for answer in answers], None if len(set(good)) == 1 else int(good[0]))
        self.compare_views()
        return self.findings

    # Pieces

    def judge_delay(self, received, where, alert, begin, end, fires, limit):
        """How soon was the receiver right? Returns when."""
        right = [side.right_from(alert, begin, end, fires) for side in received]
        soonest, word = min(right), "firing" if fires else "end"
        if soonest == NEVER:
            return right
        starts = [end for _, end, _ in self.record["downs"]]
        for reload, _ in self.record["configs"][1:]:
            is_cause = begin < reload <= soonest <= reload + FRESH + self.lag and not any(reload - 1 < start < soonest for start in starts)
            if is_cause:
                self.compare("waits for the next flush after a reload", reload, where, alert, [min(at, end) - reload for at in right], 0.5 + self.lag)
        waits = [side.wait(begin, at) for side, at in zip(received, right)]
        if NEVER in right:
            if received[0].wait(soonest, end) > limit:
                self.compare(f"{word} never notified", begin, where, alert, waits)
            return right
        self.compare(f"{word} notified late", begin, where, alert, waits, limit)
        group_wait = self.truth.wait_alone(receiver_of(where), alert, begin + 0.001) if fires and soonest > begin else None
        failed = any(event["how"] not in (None, "slow") and begin <= event["at"] <= max(right) for side in received for event in side.events)
        if group_wait is not None and not failed and min(waits) <= group_wait + 0.3 + self.lag:
            self.compare("first of its group waits longer than group_wait", begin, where, alert, [max(0, wait - group_wait) for wait in waits], 0.4 + self.lag)
        return right

    def judge_rest(self, received, where, alert, times, fires, due, limit):
        """Did it stay right, and was it notified again when due?"""
        begin, late, end = times
        # What was on the way when the alert turned is no fault.
        wrong = [[at for at, now in side.turns(alert, late, end) if now != fires and at > begin + FRESH] for side in received]
        if any(wrong):
            self.compare("false end" if fires else "false firing", min(sum(wrong, [])), where, alert, [len(side) for side in wrong])
        elif fires:
            longest = [max(0, side.longest_without(alert, self.truth.fires_since(alert, late), late, end) - due) for side in received]
            self.compare("repeat missing or late", late, where, alert, longest, limit)

    def judge_losses(self, received, receiver, index, alert):
        """Pieces do not see a firing that is delivered after its end, nor a second one at a receiver that gets no ends."""
        for fires, since, delivered in Losses(self.truth, receiver, index, alert, received).find():
            self.compare(f"{'firing' if fires else 'end'} never notified", since, f"{receiver}/{index}", alert, [at - since for at in delivered])

    # Messages: each check yields (kind, when, alert)

    def firing_alerts(self, received):
        for event in received.taken:
            for alert in event["message"]["alerts"]:
                if alert["status"] == "firing":
                    yield event["at"], self.truth.number(alert), alert

    def notified_though_muted(self, received, receiver):
        for at, alert, _ in self.firing_alerts(received):
            reasons = [self.truth.muted(alert, moment, (FIRES,)) for moment in (at - FRESH, at - FRESH / 2, at)]
            routes = self.truth.routes(alert, at, receiver)
            if None not in reasons:
                yield f"notified though {reasons[-1]}", at, alert
            elif routes and all(self.truth.is_off_hours(route, moment) for route in routes for moment in (at - FRESH, at)):
                yield "notified in a muted interval", at, alert

    def notified_after_a_restart(self, received, _):
        """Told as firing although it had ended, before any sender could say so."""
        for at, alert, _ in self.firing_alerts(received):
            downs = [begin for begin, _, _ in self.record["downs"] if begin < at]
            firings = self.truth.firings(alert)
            is_over = firings and not any(begin <= at < end for begin, end in firings)
            if downs and is_over and not any(max(downs) < begin <= at for begin, *_ in self.truth.said[alert]):
                yield "notified after a restart though it had ended", at, alert

    def old_annotations(self, received, _):
        for at, alert, sent in self.firing_alerts(received):
            texts = [(begin, text) for begin, _, _, text in self.truth.said[alert]]
            before = [text for begin, text in texts if begin <= at - FRESH]
            if sent["annotations"].get("text") not in before[-2:] + [text for begin, text in texts if begin > at - FRESH]:
                yield "old annotations", at, alert

    def needless(self, received, receiver):
        """Messages that say nothing new before the repeat interval is over."""
        truth, groups = self.truth, {}
        for event in received.events:
            message, at = event["message"], event["at"]
            known = groups.setdefault(message["groupKey"], {"at": None, "alerts": {}, "tried": set()})
            firing = {truth.number(alert) for alert in message["alerts"] if alert["status"] == "firing"}
            ended = {truth.number(alert) for alert in message["alerts"]} - firing
            if event not in received.taken:
                known["tried"] |= firing
                continue
            last = {alert: known["alerts"].get(alert, (-1, False)) for alert in firing | ended}
            # It was over since it was notified: this is another firing.
            refired = {alert for alert, (notified_at, _) in last.items() if any(notified_at - FRESH < since <= at for since in truth.refires(alert))}
            news = any(not last[alert][1] or alert in refired for alert in firing) or any(last[alert][1] for alert in ended)
            routes = [route for alert in last for route in truth.routes(alert, at, receiver)]
            # A repeat counts from the tick, and the notification before may have been late by half an interval.
            due = min((route["repeat"] - route["interval"] / 2 for route in routes), default=0) - 0.15 - self.lag
            is_repeat = firing and known["at"] is not None and at - known["at"] > due
            if not news and not is_repeat:
                yield self.needless_kind(known, last, firing, ended, refired, at, routes)
            known["at"] = at
            known["alerts"] |= {alert: (at, alert in firing) for alert in last}
            known["tried"] -= last.keys()

    def needless_kind(self, known, last, firing, ended, refired, at, routes):
        truth = self.truth
        between = max((route["interval"] + route["wait"] for route in routes), default=0) + 0.15 + self.lag
        unknown = {alert for alert in ended if last[alert][0] < 0}
        short = {alert for alert in unknown if truth.last_firing(alert, at) < between}
        again = {alert for alert in ended - unknown if any(last[alert][0] < begin <= at for begin, _ in truth.firings(alert))}
        if tried := ended & known["tried"]:
            return "end of what could not be notified", at, min(tried)
        if since := ended & refired | short | again:
            return "end of what fired between two flushes", at, min(since)
        if unknown:
            return "end of what was never notified", at, min(unknown)
        return "notified again without news" if firing else "end notified again", at, min(firing or ended)

    # The API

    def add_view(self, kind, at, alert, figures, worse):
        self.findings.append({"kind": kind, "worse": worse, "at": round(at, 2), "where": "api", "alert": alert, "figures": figures})

    def compare_views(self):
        """What the API of both says at the end, where all is quiet."""
        truth, now, views = self.truth, self.truth.end - 0.01, self.record["views"]

        def differ(what, alert, figures, right=None):
            if figures[0] != figures[1]:
                self.add_view(f"API: {what}", now, alert, figures, None if right is None or right not in figures else int(figures[0] == right))

        listed = [{truth.number(alert): alert for alert in alerts or []} for alerts, _, _ in views]
        for number in range(len(truth.alerts)):
            both = [side.get(number) for side in listed]
            differ("alert is listed", number, [alert is not None for alert in both], {FIRES: True, OVER: False}.get(truth.state(number, now)))
            if None not in both:
                differ("alert is muted", number, [alert["status"]["state"] == "suppressed" for alert in both], bool(truth.muted(number, now)))
                differ("receivers", number, [sorted(receiver["name"] for receiver in alert["receivers"]) for alert in both])
                differ("annotations", number, [alert["annotations"].get("text") for alert in both])
                differ("start", number, [alert["startsAt"][:23].rstrip("0Z.") for alert in both])
        if listed[0].keys() == listed[1].keys():
            def fires(group):
                return sorted(truth.number(alert) for alert in group["alerts"] if truth.state(truth.number(alert), now) == FIRES)
            differ("groups", None, [sorted([group["receiver"]["name"], str(sorted(group["labels"].items())), fires(group)] for group in groups or [] if fires(group))
                                    for _, groups, _ in views])
        differ("silences", None, [sorted(silence["comment"] for silence in silences or [] if silence["status"]["state"] != "expired") for _, _, silences in views])


def receiver_of(where):
    return where.split("/")[0]


def judge(record):
    """Findings: kind, worse (0 or 1: which program; `None`: they differ), at, where, alert, and the figures of both.
    A finding that counts messages also has `cases`: (at, alert) of each message of the worse program."""
    return Judge(record).judge()
