"""Counts duplicate, stale and missing notifications. Those with a cause that README.md links to are counted apart."""
import collections

from .cluster import GROUP_INTERVAL, Cluster, stamp

# Alertmanager gossips a log entry within 200 ms; the rest allows for a busy machine.
GOSSIP_SECONDS = 0.4
# An Alertmanager settles for 10 s, and has all alerts within another 10.
STARTING_SECONDS = 20
# Alertmanagers drop a killed member between these times after its death, and not all in the same instant.
FOUND_DEAD_SECONDS = (5, 7)


def judge(cluster, alerts):
    """Returns the counts, and writes each finding to the file `findings`."""
    status, history, findings, useful = {}, collections.defaultdict(list), [], collections.Counter()
    for one in sorted(cluster.notifications, key=lambda one: one.at):
        changes = {(status.get((one.group, alert)), now) for alert, now in one.alerts.items()}
        status.update({(one.group, alert): now for alert, now in one.alerts.items()})
        program = one.sender.program
        if ("resolved", "firing") in changes:
            cause = "read its alerts before it waited" if program == "alertmanager" else None
            findings.append((f"stale by {program}", cause, one.group, one.at))
        elif changes & {(None, "firing"), ("firing", "resolved")}:
            useful[program] += 1
        else:
            findings.append((f"duplicate by {program}", duplicate_cause(one, history[one.group], cluster), one.group, one.at))
        history[one.group].append(one)
    for key, (start, end) in alerts.items():
        if key not in status or (end and status[key] == "firing"):
            # Carillon has to make up for what an Alertmanager drops, as long as one of its nodes runs.
            due = (end or start) + GROUP_INTERVAL + 3 * cluster.options.peer_timeout
            has_carillon = any(process.program == "carillon" and process.stopped > due for process in cluster.processes)
            kind = "resolution missing" if key in status else "never notified"
            findings.append((kind, None if has_carillon else "no Carillon node left", key[0], end or start))
    lines = (f"{group} {stamp(at)} {kind}: {cause or 'FAULT'}\n" for kind, cause, group, at in findings)
    (cluster.directory / "findings").write_text("".join(lines))
    return {"notifications": useful,
            "faults": collections.Counter(kind for kind, cause, *_ in findings if not cause),
            "known": collections.Counter(f"{kind}: {cause}" for kind, cause, *_ in findings if cause)}


def duplicate_cause(one, earlier, cluster):
    if not earlier:
        return None
    options, last = cluster.options, earlier[-1]
    logged = last.at + last.took + GOSSIP_SECONDS
    alertmanagers = [sender for sender in (last.sender, one.sender) if sender.program == "alertmanager"]
    if last.sender.stopped < logged and (options.kill or last.sender.program == "alertmanager"):
        return "first sender stopped during its request"
    if one.at < logged and alertmanagers and last.took + GOSSIP_SECONDS > options.peer_timeout:
        return "receiver slower than the peer timeout"
    if one.at < logged and any(sender.is_replacement for sender in alertmanagers):
        return "restarted Alertmanager has its own flush times"
    if one.at < logged and len(alertmanagers) == 2 and follows_change_of_members(one.at, cluster):
        return "two Alertmanagers had one position while a node joined or was found dead"
    if len(earlier) > 1 and last.at < earlier[-2].at + earlier[-2].took and last.alerts != earlier[-2].alerts:
        # The order of two overlapping requests is unknown, so the state is sent once more.
        return duplicate_cause(last, earlier[:-1], cluster)
    if one.sender.program == "alertmanager" and any(is_from_starting_alertmanager(sent, options) for sent in (last, one)):
        return "Alertmanager notified while starting"
    if len(alertmanagers) == 2 and all(process.program == "alertmanager" or not process.started < last.at < process.stopped
                                       for process in cluster.processes):
        return "no Carillon node in the cluster"
    return None


def follows_change_of_members(at: float, cluster: Cluster) -> bool:
    """Whether a notification can be of a flush at which two Alertmanagers had different lists of members."""
    timeout = cluster.options.peer_timeout
    has_joined = any(0 < at - process.started < 1 + 3 * timeout for process in cluster.processes)

    # The two then both have position 1, so they send one peer timeout after the flush.
    earliest, latest = FOUND_DEAD_SECONDS
    is_found_dead = any(earliest < at - timeout - process.stopped < latest for process in cluster.processes)
    return has_joined or (cluster.options.kill and is_found_dead)


def is_from_starting_alertmanager(one, options):
    sender, seconds = one.sender, STARTING_SECONDS + 2 * options.peer_timeout
    return sender.program == "alertmanager" and sender.is_replacement and one.at < sender.started + seconds
