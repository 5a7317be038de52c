"""What goes wrong in the ordinary hour, and the files of the servers. The bench plays a few minutes of it."""

import random

# Times in the script are minutes from the start; times in the record are seconds.
LENGTH, NEVER = 50, 999
OUTAGE = (39, 41)
REMOVED = {"OldRule": 22, "OlderRule": 36}
SILENCES = [  # label, value, start, planned end, real end
    ("namespace", "maintenance", 3, 16, 16),
    ("instance", "noisy", 17, 120, 36.5),
    ("namespace", "upgrade", 24, 120, NEVER),
]
FOR = {"Down": 0, "Errors": 0, "Slow": 2, "Crashing": 5, "DiskFull": 1, "Stuck": 15, "Throttled": 2,
       "OldRule": 0, "OlderRule": 0}
GROUP_WAIT, GROUP_INTERVAL, CRITICAL_REPEAT, WATCHDOG_REPEAT = 30, 300, 1800, 120
KEY = ("alertname", "namespace", "instance", "severity")
FAULTS = ("lost", "late", "duplicate", "false resolved", "never resolved", "told though muted")


def episodes():
    """(alertname, namespace, instance, severity, on, off) of everything that goes wrong."""
    told = [
        ("Down", "steady", "a", "critical", 1, NEVER),
        ("Slow", "steady", "b", "warning", 1, NEVER),
        ("Crashing", "steady-5m", "a", "warning", 1, NEVER),
        ("Stuck", "steady-15m", "a", "warning", 1, NEVER),
        ("DiskFull", "inhibited", "a", "critical", 1, 37),
        ("DiskFull", "inhibited", "a", "warning", 2, NEVER),
        ("Throttled", "quiet", "a", "info", 1, 42),
        ("Down", "maintenance", "a", "critical", 4, 10),
        ("Down", "maintenance", "b", "critical", 5, 30),
        ("Errors", "silenced", "noisy", "warning", 9, NEVER),
        ("Errors", "silenced-early", "noisy", "warning", 18, 33),
        ("Down", "upgrade", "a", "critical", 25, NEVER),
        ("OldRule", "removed-in-absence", "a", "warning", 2, REMOVED["OldRule"]),
        ("OlderRule", "removed", "a", "warning", 2, REMOVED["OlderRule"]),
        ("Down", "at-reload", "a", "critical", 6.6, 15),
        ("Down", "ends-at-reload", "a", "critical", 1, 7),
        ("Down", "at-restart", "a", "critical", 11.4, 20),
        ("Down", "ends-at-restart", "a", "critical", 3, 11.5),
        ("Down", "at-kill", "a", "critical", 18.3, 29),
        ("Down", "ends-at-kill", "a", "critical", 10, 18.5),
        ("Slow", "ends-at-prometheus-restart", "a", "warning", 14, 27.1),
        ("Down", "at-return", "a", "critical", 33.4, 42),
        ("Down", "at-outage", "a", "critical", 38.6, NEVER),
        ("Down", "within-outage", "a", "critical", 38.5, 40),
        ("Errors", "new-team", "a", "warning", 10, 24),
    ]
    told += [("Errors", "flapping", "a", "warning", on, on + 3) for on in range(2, 40, 7)]
    dice = random.Random(1)
    for number in range(36):
        name = dice.choice(["Down", "Errors", "Slow", "Crashing"])
        on = dice.uniform(1, 34)
        off = min(on + FOR[name] + dice.uniform(2, 16), 43)
        told.append((name, f"team-{number % 14}", f"host-{number}",
                     "critical" if name == "Down" else "warning", round(on, 2), round(off, 2)))
    return told


def configuration(url, changed):
    routes = [
        {"matchers": ["alertname=Watchdog"], "receiver": "watchdog", "group_interval": "1m",
         "repeat_interval": f"{WATCHDOG_REPEAT}s"},
        {"matchers": ["alertname=InfoInhibitor"], "receiver": "null"},
        {"matchers": ["severity=critical"], "receiver": "critical", "repeat_interval": f"{CRITICAL_REPEAT}s"},
    ]
    receivers = ["default", "watchdog", "critical"]
    if changed:
        routes.insert(2, {"matchers": ["namespace=new-team"], "receiver": "new-team"})
        receivers.append("new-team")
    inhibitions = [("severity=critical", "severity=~warning|info", ["namespace", "alertname"]),
                   ("severity=warning", "severity=info", ["namespace", "alertname"]),
                   ("alertname=InfoInhibitor", "severity=info", ["namespace"])]
    return {
        "route": {"receiver": "default", "group_by": ["namespace"], "group_wait": f"{GROUP_WAIT}s",
                  "group_interval": f"{GROUP_INTERVAL}s", "repeat_interval": "12h", "routes": routes},
        "inhibit_rules": [{"source_matchers": [s], "target_matchers": [t], "equal": e} for s, t, e in inhibitions],
        "receivers": [{"name": "null"}] + [
            {"name": r, "webhook_configs": [{"url": url}]} for r in receivers],
    }


def rules(minute):
    groups = [{"name": name, "rules": [{
        "alert": name, "expr": f'max without (kind) (problem{{kind="{name}"}}) > 0', "for": f"{wait}m",
        "annotations": {"summary": "{{ $labels.instance }} is at {{ $value }}"}}]}
        for name, wait in FOR.items() if minute < REMOVED.get(name, NEVER)]
    groups.append({"name": "general", "rules": [{
        "alert": "InfoInhibitor", "expr": 'group by (namespace) (ALERTS{severity="info"})',
        "labels": {"severity": "none"}}]})
    return {"groups": groups}
