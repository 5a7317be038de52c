"""Compares what a receiver got with what was true."""
import collections
import math
from collections.abc import Iterable, Mapping
from dataclasses import dataclass

GROUP_WAIT, GROUP_INTERVAL = 5, 30
LOOKBACK = 12  # An alert from Prometheus ends this long after its last sample.
LATE = 30  # Seconds beyond group_wait or group_interval.
SILENCED = "silenced"
LOST = "lost firing", "lost resolved", "lost expiry", "lost silence"
KINDS = *LOST, "false", "late", "late expiry", "duplicate", "restart", "failed drill"
Faults = dict[str, list[str]]


@dataclass(frozen=True)
class Message:
    at: float
    sender: str
    path: str
    alerts: dict[str, str]  # The status of each.


def expires(key: str) -> bool:
    """Whether the alert is posted once with an end, and never as resolved."""
    return key.startswith("expiring")


def judge(truth: Mapping[str, tuple[float, float]], messages: Iterable[Message], begun: float) -> Faults:
    """`truth` has the start and the end of each alert. Times in the result are seconds since `begun`."""
    told, first, faults = {}, {}, collections.defaultdict(list)
    for message in messages:
        where = f"at {message.at - begun:.0f} from {message.sender}"
        ours = {key: status for key, status in message.alerts.items() if key in truth}
        news = {key: status for key, status in ours.items() if told.get(key) != status}
        if ours != message.alerts:
            faults["false"].append(f"somebody else's {message.alerts} {where}")
        if ours and not news:
            faults["duplicate"].append(f"{ours} {where}")
        for key, status in news.items():
            has_ended = message.at >= truth[key][1] - 1
            if key == SILENCED or (not has_ended if status == "resolved" else has_ended and key in told):
                faults["false"].append(f"{key} {status} {where}")
            if status == "firing" or has_ended:
                first.setdefault((key, status), message.at)
            told[key] = status
    for key, (start, end) in truth.items():
        for status, due in ("firing", start + GROUP_WAIT), ("resolved", end + GROUP_INTERVAL + (0 if expires(key) else LOOKBACK)):
            if key == SILENCED or due == math.inf:
                continue
            what = f"{key} {status}, due at {due - begun:.0f}"
            is_expiry = expires(key) and status == "resolved"
            if (key, status) not in first or (status == "resolved" and told[key] != status):
                faults["lost expiry" if is_expiry else f"lost {status}"].append(what)
            elif first[key, status] - due > LATE:
                faults["late expiry" if is_expiry else "late"].append(f"{what}, {first[key, status] - due:.0f} s late")
    return dict(faults)


def objections(counts: Mapping[str, int], allowed: Mapping[str, int], control: Mapping[str, int] | None) -> list[str]:
    """Why a run of Carillon fails."""
    found = [f"{count} {kind}, allowed {allowed.get(kind, 0)}" for kind, count in counts.items() if count > allowed.get(kind, 0)]
    for name, kinds in () if control is None else (("lost", LOST), ("false", ["false"])):
        ours, theirs = (sum(each.get(kind, 0) for kind in kinds) for each in (counts, control))
        if ours > theirs:
            found.append(f"{ours} {name}, the control {theirs}")
    return found
