"""Findings that are understood: which class each belongs to. What no rule fits is left for a person to look at.
No class explains a loss: what the judged program never notified, or what its API lacks."""
import collections

from .truth import DISPUTED, Truth, fits

# What the judged program does. A * at the end: docs/differences.md says so.
CLASSES = {
    "twin routes": "two routes with the same matchers and receiver: what only one of them has is notified late while the other is busy",
    "restart page": "after a start it notifies as firing what ended while it was down",
    "group held up": "a muted end keeps its group: a new alert waits for group_interval instead of group_wait",
    "reload waits": "what a reload mends or adds is notified at the next flush, not at once",
    "new name": "after a reload, ends of before are notified once more under a group's new name, or to a new integration",
    "replicas": "an end that two senders repeat in different words is notified though the alert was never notified as firing",
    "all is well": "an end that is posted again with the present time is notified again",
    "killed while sending": "a message that arrives while its sender is killed is not logged, and is sent again",
    "between flushes": "what fires and ends between two flushes, or while it is down, is notified as resolved *",
    "at least once": "what fired and ended while its receiver took nothing is notified as resolved *",
    "missed firing": "a firing that its receiver refused is notified after its end *",
    "back-off": "attempts go on with a growing back-off, which does not begin anew with each flush *",
    "slow receiver": "one request at a time for a group, however long it takes *",
    "silence over": "what still fires when a mute ends is not notified again before the repeat interval is over",
    "snooze": "what still fires when its silence ends is notified again *",
    "late end": "what ran out while it was down counts as firing for a while *",
    "new firing": "another start is notified again *",
    "one of two": "an alert that one of two senders ended is still there *",
    "memory": "it remembers alerts over a restart, and silences over a kill *",
    "chance": "both flush in the same rhythm, at other moments",
}


def circumstances(record, finding):
    """What went on before and while it happened."""
    truth, at, downs = Truth(record), finding["at"], record["downs"]
    if finding["where"] == "api":
        courses = truth.courses if finding["kind"] == "API: alert is muted" or finding["alert"] is None else [truth.courses[finding["alert"]]]
        is_disputed = any(state == DISPUTED for course in courses for _, state in course)
        return ["disputed"] * is_disputed + ["restart"] * bool(downs)
    late = at + min(15, max(figure or 0 for figure in finding["figures"]))
    events = [event for event in record["notified"][finding["worse"]] if f"{event['receiver']}/{event['index']}" == finding["where"] and at - 15 < event["at"] <= late]
    moments = [moment / 4 for moment in range(max(0, int(at * 4) - 40), int(late * 4))]
    words = {
        "slow receiver": any(event["how"] == "slow" for event in events),
        "failing receiver": any(event["how"] not in (None, "slow") for event in events),
        "restart": any(at - 12 < end and begin < late for begin, end, _ in downs),
        "new configuration": any(0 < begin <= late and config != record["configs"][0][1] for begin, config in record["configs"]),
        "muted": any(truth.muted(finding["alert"], moment) for moment in moments),
        "disputed": any(state == DISPUTED and at - 8 < since <= late for course in truth.courses for since, state in course),
        "by hand": any(sender == "hand" for _, sender, _, _ in truth.said[finding["alert"]]),
        "short memory": bool(record["life"]["flags"]),
    }
    return [word for word, holds in words.items() if holds]


def has_twins(config):
    """Whether two routes give their groups the same names for the same receiver."""
    def names(route, path, receiver):
        path, receiver = path + (str(sorted(route.get("matchers", []))),), route.get("receiver", receiver)
        return [(path, receiver)] + [name for child in route["routes"] for name in names(child, path, receiver)]
    found = names(config["route"], (), None)
    return len(set(found)) < len(found)


def snoozes(record, finding):
    """How many of the finding's messages come at the first flush after a silence of a group_interval or more (within 0.5 s).
    A silence's end explains one message for each alert and route."""
    truth, used, count = Truth(record), set(), 0

    def unused_end(alert, at):
        silenced = [(start, until) for _, start, until, matchers in truth.spans if fits(matchers, truth.alerts[alert])]
        for place, route in enumerate(truth.routes(alert, at, finding["where"].split("/")[0])):
            slack = route["interval"] + 0.5
            ends = [until for start, until in silenced if until - start > route["interval"] - 0.5 and 0 <= at - until < slack]
            if ends and (alert, place, max(ends)) not in used:
                return alert, place, max(ends)
        return None

    for at, _ in finding["cases"]:
        # A case names only one alert of its message, and the silence may have muted another.
        firing = {truth.number(alert) for event in record["notified"][finding["worse"]]
                  if event["at"] == at and f"{event['receiver']}/{event['index']}" == finding["where"]
                  for alert in event["message"]["alerts"] if alert["status"] == "firing"}
        ends = {unused_end(alert, at) for alert in firing} - {None}
        used |= ends
        count += bool(ends)
    return count


def was_refused(record, finding):
    """Whether the receiver refused the alert as firing while it fired, and took no word of it from then until the finding."""
    truth, refused = Truth(record), False
    for event in record["notified"][finding["worse"]]:
        if f"{event['receiver']}/{event['index']}" == finding["where"] and event["at"] < finding["at"] - 0.01:
            for alert in event["message"]["alerts"]:
                if truth.number(alert) == finding["alert"] and alert["status"] == "firing":
                    is_taken = event["how"] in (None, "slow")
                    refused = not is_taken and (refused or truth.is_firing(finding["alert"], event["at"]))
    return refused


def was_cut_off(record, finding):
    """Whether the alert's last message before the finding arrived within 0.1 s after a restart began; the signal takes 0.05 s."""
    truth = Truth(record)
    times = [event["at"] for event in record["notified"][finding["worse"]]
             if f"{event['receiver']}/{event['index']}" == finding["where"] and event["at"] < finding["at"] - 0.01
             and any(truth.number(alert) == finding["alert"] for alert in event["message"]["alerts"])]
    return bool(times) and any(0 <= max(times) - begin < 0.1 for begin, _, _ in record["downs"])


def has_more(record, part, key):
    """Whether the judged program's API lists all that the other's does in this part of the views, and more."""
    first, second = (collections.Counter(filter(None, map(key, view[part] or []))) for view in record["views"])
    return first < second


def explain_view(record, finding, words):
    """The class of a difference of the APIs in which the judged program has more."""
    kind, (first, second) = finding["kind"], finding["figures"]
    more_alerts = has_more(record, 0, lambda alert: str(sorted(alert["labels"].items())))
    more_silences = has_more(record, 2, lambda silence: silence["status"]["state"] != "expired" and silence["comment"])
    if kind == "API: alert is muted" and second:
        return "memory" if "restart" in words and (more_alerts or more_silences) else "one of two" if "disputed" in words and more_alerts else None
    if kind == "API: silences":
        return "memory" if "restart" in words and more_silences else None
    # An earlier start is more of the same firing.
    if kind == "API: alert is listed" and second or kind == "API: start" and second < first:
        return "memory" if "restart" in words else "one of two" if "disputed" in words else None
    return "one of two" if kind in ("API: start", "API: annotations") and "disputed" in words else None


def explain(record, finding, words):
    """The class of a finding with these circumstances, or nothing."""
    kind, words = finding["kind"], set(words)
    if finding["where"] == "api":
        return explain_view(record, finding, words)
    if kind in ("firing never notified", "end never notified"):
        return None
    receiver = "back-off" if "failing receiver" in words else "slow receiver" if "slow receiver" in words else None
    always = {
        "notified after a restart though it had ended": "restart page",
        "waits for the next flush after a reload": "reload waits",
        "end of what fired between two flushes": "between flushes",
        "end of what could not be notified": "at least once",
        "flaps while senders disagree": "chance",
    }
    if kind in always:
        return always[kind]
    if kind == "end notified again" and was_cut_off(record, finding):
        return "killed while sending"
    if kind in ("end notified again", "end of what was never notified"):
        return "all is well" if "by hand" in words else "new name" if "new configuration" in words else "replicas" if len(record["life"]["senders"]) > 1 else None
    if kind == "first of its group waits longer than group_wait":
        has_mutes = record["spans"] or any(config["inhibit"] for _, config in record["configs"])
        return receiver or ("group held up" if has_mutes else None)
    if kind == "false firing":
        return "missed firing" if was_refused(record, finding) else "restart page" if "restart" in words else None
    if kind == "repeat missing or late":
        return "silence over" if "muted" in words else receiver
    if kind == "notified again without news":
        if snoozes(record, finding) >= max(finding["figures"]) - min(finding["figures"]):
            return "snooze"
        return "new firing" if "disputed" in words else receiver
    if kind in ("firing notified late", "end notified late"):
        if any(has_twins(config) for _, config in record["configs"]):
            return "twin routes"
        return receiver or ("late end" if "restart" in words and "end" in kind else None)
    return None
