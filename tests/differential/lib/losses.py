"""Firings and ends that one program delivered and the other never did, however late. The only reason that counts is the
phase of the flushes: no flush of the other program is known to have seen it, and by the life none had to."""
import itertools

from .truth import DISPUTED, FIRES, OVER

NEVER = float("inf")
# A flush may be so many seconds late, and a message so long on its way.
MARGIN = 0.4


class Losses:
    """Of one alert at one integration. `received`: a `judge.Received` for each program."""

    def __init__(self, truth, receiver, index, alert, received):
        self.truth, self.receiver, self.index, self.alert, self.received = truth, receiver, index, alert, received
        self.margin = MARGIN + truth.record["lag"]

    def find(self):
        """Yields (whether it is a firing, since when, and for each program when it delivered that or `NEVER`)."""
        turns = self.turns(self.alert)
        marks = [*turns, NEVER, NEVER]
        for place, begin in enumerate(turns):
            fires, end = place % 2 == 0, marks[place + 1]
            # A firing is news after its end too. An end is false once the alert fires again.
            last = marks[place + 2] if fires else end
            for side, other in (self.received, self.received[::-1]):
                told = self.words(other.taken, fires, begin, last)
                if not told or self.words(side.taken, fires, begin, last + self.margin):
                    continue
                if fires and self.is_told_later(side, told, last):
                    continue
                if self.is_news(side, fires, turns[:place + 1], told[0][0]) and self.was_due(side, fires, begin, end):
                    yield fires, begin, [NEVER if one is side else told[0][0] for one in self.received]

    def turns(self, alert):
        """When it began to fire, ended, began again, and so on."""
        turns = []
        for since, state in self.truth.courses[alert]:
            if (state in (FIRES, DISPUTED)) == (len(turns) % 2 == 0):
                turns.append(since)
        return turns

    def words(self, events, fires, begin, end):
        """(when, startsAt) of each of these requests that has the alert in this state."""
        return [(event["at"], sent["startsAt"][:23].rstrip("0Z.")) for event in events if begin <= event["at"] < end
                for sent in event["message"]["alerts"] if self.truth.number(sent) == self.alert and (sent["status"] == "firing") == fires]

    def is_told_later(self, side, told, after):
        """The same firing, by its start, arrived when the next had begun."""
        return bool({start for _, start in told} & {start for _, start in self.words(side.taken, True, after, NEVER)})

    def is_news(self, side, fires, turns, at):
        """An end is news to a receiver that knows of a firing. A firing is, unless it seems to be the known one going on."""
        if not fires:
            return bool(side.belief(self.alert, at))
        known = [when for when, _ in self.words(side.taken, True, 0, turns[-1])]
        if not known or not side.belief(self.alert, turns[-1]):
            return True
        return any(end > known[-1] and self.was_due(side, False, begin, end, needs_ends=False) for begin, end in zip(turns[1::2], turns[2::2]))

    def was_due(self, side, fires, begin, end, needs_ends=True):
        """Whether a flush saw the state, as a refused request shows, or had to see it."""
        if self.words(side.events, fires, begin, end):
            return True
        for route, first, last in self.stretches(fires, begin, min(end, self.truth.end), needs_ends and not fires):
            is_first = fires and first == begin and self.is_new_group(route, begin)
            if last - first > (route["wait"] if is_first else max(route["wait"], route["interval"])) + self.margin:
                return True
        return False

    def stretches(self, fires, begin, end, needs_ends):
        """(route, from, until) of each unbroken time in which a flush of the route would have passed the state on.
        A receiver's trouble breaks none: it delays the delivery, not the flush."""
        truth, found = self.truth, []
        # After a start, an alert is notified as firing only when it has been posted again.
        blind = [(down, min((at for at, *_ in truth.said[self.alert] if at >= up), default=NEVER) if fires else up)
                 for down, up, _ in truth.record["downs"]]
        cuts = sorted({begin, end, *(at for at in itertools.chain(truth.cuts, *blind) if begin < at < end)})
        for first, last in itertools.pairwise(cuts):
            at = (first + last) / 2
            integrations = truth.config(at)[1][1]["receivers"][self.receiver]
            if self.index >= len(integrations) or (needs_ends and not integrations[self.index]["send_resolved"]):
                continue
            if any(down <= at < up for down, up in blind) or truth.muted(self.alert, at):
                continue
            for route in truth.routes(self.alert, at, self.receiver):
                if truth.is_off_hours(route, at):
                    continue
                going_on = next((stretch for stretch in found if stretch[0] == route and stretch[2] == first), None)
                if going_on:
                    going_on[2] = last
                else:
                    found.append([route, first, last])
        return found

    def is_new_group(self, route, at):
        """Whether the alert begins a group, whose first flush comes after `group_wait`: all that was in the group has been
        over for two flushes, and neither the receiver nor the program has been in trouble since."""
        truth = self.truth
        members = [other for other in range(len(truth.alerts)) if truth.group(route, other) == truth.group(route, self.alert)
                   and any(way["id"] == route["id"] for way in truth.routes(other, at, self.receiver))]
        before = [(other, since) for other in members for since in self.turns(other) if since < at]
        if not before:
            return True
        quiet = max(since for _, since in before)
        if any(truth.state(other, quiet) != OVER for other, _ in before):
            return False
        troubles = [step for step in truth.record["life"]["steps"] if step["do"] == "trouble" and step["receiver"] == self.receiver]
        is_held = any(step["at"] < at and quiet < step["until"] + step["takes"] for step in troubles)
        is_down = any(down < at and quiet < up for down, up, _ in truth.record["downs"])
        return not is_held and not is_down and at - quiet > 2 * max(route["wait"], route["interval"]) + self.margin
