"""Gives a group a past: alerts that fired, were resolved, and were notified as both."""

from lib import alert, stamp, wait_for, webhook


def one_group(hook):
    """A configuration whose messages stay small."""
    return webhook(hook, receiver="    max_alerts: 1").replace(
        "group_interval: 1s", "group_interval: 500ms"
    )


def come_and_go(server, hook, waves, size):
    """Ends the script if a wave is not notified."""
    for wave in range(waves):
        alerts = [
            alert("KubePodNotReady", starts=0, pod=f"job-{wave}-{i}")
            for i in range(size)
        ]
        for status, ends in (("firing", 3600), ("resolved", 0)):
            before, end = len(hook.requests), stamp(ends)
            server.send(*[{**one, "endsAt": end} for one in alerts])
            if not _notified(hook, before, status, size):
                raise SystemExit(f"wave {wave} is not notified as {status}")


def _notified(hook, before, status, size):
    def whole():
        # A flush may come in the middle of a post. The message that says "resolved" then has only the rest.
        return any(
            message["status"] == status
            and (status == "resolved" or message["truncatedAlerts"] >= size - 1)
            for message in hook.json()[before:]
        )

    return wait_for(whole, 30)
