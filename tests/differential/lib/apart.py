"""Lives without races: one event a second, at a moment of that second at which no group is flushed.

Intervals and slow answers last whole seconds, so a group keeps the moment of its first flush. Alerts are posted at .0, and their
groups are flushed at .8. Alerts expire, and silences and troubles begin and end, at .1. An event that may cause a flush at once
gets a moment of its own, earlier than the last such, since timers are late and never early."""
import itertools
import math
import random
from typing import Any

from . import life as lives
from .known import has_twins
from .truth import fits

Data = dict[str, Any]
BUSY, CALM = 40, 8
QUIET_MOMENT = 0.1
OWN_MOMENTS = 0.7, 0.63, 0.56, 0.49, 0.42, 0.35
TIMES = {"wait": [0.8, 0.8, 1.8], "interval": [1.0, 2.0, 3.0], "repeat": [3600, 3600, 2.5, 4.5, 7.5]}
WEIGHTS = {"fire": 12, "resolve": 6, "old": 2, "silence": 2, "expire": 1, "trouble": 1.5, "reload": 1, "restart": 0.5}


def is_plain(config: Data, alerts: list[Data]) -> bool:
    """Twin routes race for one log entry. Of two sources with the same `equal` labels, Alertmanager 0.33 looks at only one."""
    return not has_twins(config) and not any(
        all(one[name] == other[name] for name in rule["equal"]) for rule in config["inhibit"]
        for one, other in itertools.combinations([alert for alert in alerts if fits(rule["source"], alert)], 2))


def make_setting(dice: random.Random, themes: list[str]) -> tuple[Data, list[Data]]:
    label_sets = [dict(zip(lives.VALUES, values)) for values in itertools.product(*lives.VALUES.values())]
    while True:
        config, alerts = lives.make_config(dice, themes), dice.sample(label_sets, dice.choice([2, 3, 4, 6]))
        config["resolve_timeout"] += QUIET_MOMENT
        for route in lives.routes_of(config):
            route |= {key: dice.choice(values) for key, values in TIMES.items() if key in route}
        uses_rules = all(any(fits(rule[side], alert) for alert in alerts) for rule in config["inhibit"] for side in ("source", "target"))
        if uses_rules and is_plain(config, alerts):
            return config, alerts


def make_steps(dice: random.Random, config: Data, alerts: list[Data]) -> list[Data]:
    steps, ends, silences, moments, second = [], {}, [], list(OWN_MOMENTS), 0

    def add(moment: float, what: str, **details: Any) -> None:
        steps.append({"at": second + moment, "do": what, **details})

    while (second := second + 1) < BUSY:
        what, alert = dice.choices(list(WEIGHTS), list(WEIGHTS.values()))[0], dice.randrange(len(alerts))
        if what == "resolve" and (firing := [number for number, end in ends.items() if end > second + 1]):
            alert = dice.choice(firing)
            add(0, "post", alert=alert, starts=-4.9, ends=0)
            del ends[alert]
        elif what == "old" and moments:
            moment = moments.pop(0)
            ends[alert] = second + dice.choice([-1, 3, 12]) + QUIET_MOMENT
            add(moment, "post", alert=alert, starts=-5, ends=ends[alert] - second - moment)
        elif what == "silence":
            silences.append(f"s{len(silences)}")
            add(QUIET_MOMENT, "silence", name=silences[-1], starts=dice.choice([0, 0, 2]), length=dice.choice([2, 4, 8, 20]),
                matchers=[lives.pick_matcher(dice)])
        elif what == "expire" and silences:
            add(QUIET_MOMENT, "expire", name=silences[-1])
        elif what == "trouble":
            receiver, how = dice.choice(list(config["receivers"])), dice.choice(lives.TROUBLES)
            length = dice.choice([1, 2] if how in ("500", "hang up") else [2, 4, 8])
            add(QUIET_MOMENT, "trouble", receiver=receiver, index=dice.randrange(len(config["receivers"][receiver])), how=how,
                takes=dice.choice([1.0, 2.0, 4.0]), until=second + length + QUIET_MOMENT)
        elif what == "reload" and moments:
            changes = [[kind, which, key, dice.choice(TIMES[key]) if key in TIMES else value]
                       for kind, which, key, value in lives.pick_changes(dice, config)]
            changes = changes if is_plain(lives.changed(config, changes), alerts) else []
            config = lives.changed(config, changes)
            # By then all alerts are older than group_wait, so that the order in which they are routed anew does not matter.
            second += math.floor(max(TIMES["wait"]))
            add(moments.pop(0), "reload", changes=changes)
        elif what == "restart":
            add(QUIET_MOMENT, "restart", how=dice.choice(["TERM", "TERM", "KILL"]), down=0, changes=[])
            ends, second = {}, second + 1
        else:
            length = dice.choice([None, *(seconds + QUIET_MOMENT for seconds in (1, 5, 12, 60))])
            ends[alert] = second + (length or config["resolve_timeout"])
            add(0, "post", alert=alert, starts=0 if length else None, ends=length)
    return steps


def make(seed: int) -> Data:
    """A life in the form of `life.make`."""
    dice = random.Random(seed)
    themes = [theme for theme, chance in {"inhibition": 0.5, "intervals": 0.1}.items() if dice.random() < chance]
    config, alerts = make_setting(dice, themes)
    # The player adds half a second, less the time that the start takes.
    boundary = dice.randrange(5, BUSY) + 0.8 if "intervals" in themes else None
    return {"seed": seed, "busy": BUSY, "calm": CALM + QUIET_MOMENT, "boundary": boundary, "flags": [], "config": config,
            "alerts": alerts, "senders": [], "steps": make_steps(dice, config, alerts)}
