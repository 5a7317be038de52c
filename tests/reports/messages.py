"""What a webhook was told, alert by alert."""

import json


def told(hook, name=None, since=0):
    """(time, status) of each alert in each message; with `name`, only of alerts of that name."""
    return [
        (request["at"], alert["status"])
        for request in list(hook.requests)
        if request["at"] >= since
        for alert in json.loads(request["body"])["alerts"]
        if name in (None, alert["labels"]["alertname"])
    ]


def statuses(hook, name=None, since=0):
    return [status for _, status in told(hook, name, since)]


def timeline(hook, since):
    """(whole seconds after `since`, status) of what came from then on."""
    return [(round(at - since), status) for at, status in told(hook, since=since)]


def firing_times(hook, name):
    return [at for at, status in told(hook, name) if status == "firing"]
