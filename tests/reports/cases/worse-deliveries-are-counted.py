"""A delivery that succeeds only in part shows in a counter and on the Status page. In Alertmanager it fails, and raises an alert."""

from lib import Hook, Mail, Server, alert, check, done, wait_for


def mail(html="text", **options):
    return (f"email_configs: [{{to: 'a@example.org, b@example.org', from: c@example.org, require_tls: false, html: '{html}',"
            f" smarthost: '127.0.0.1:{Mail(**options).port}'}}]")


def counted(integration, words):
    server = Server(f"route: {{receiver: r, group_wait: 1s}}\nreceivers: [{{name: r, {integration}}}]")
    server.send(*[alert("Down", instance=f"host-{number}") for number in range(100)])
    outcome = "1 not as configured" if words else "all delivered"
    check(wait_for(lambda: outcome in server.get("/status").text, 20), f"the receiver's row says: {outcome}")
    page = server.get("/status").text
    check(words in page if words else "not as configured" not in page, f"the Status page says: {words}")
    reasons = ["recipient", "template", "plainer", "shortened"]
    return [reason for reason in reasons if server.metric("alertmanager_notifications_degraded_total", reason=reason)]


picky = Hook(lambda request: (400, "invalid_payload") if "fancy" in request["body"] else (200, '{"ok": true}'))
for reasons, integration, words in [
    ([], mail(), None),
    (["recipient"], mail(fail=[{"stage": "rcpt", "code": 550, "text": "no such user", "times": 1}]), "1 with a rejected recipient"),
    (["template"], mail('{{ template "missing" . }}'), "1 with a fallback text"),
    (["shortened"], mail("{{ .Alerts }}", extensions=["SIZE 4000"]), "1 with fewer alerts"),
    (["plainer"], f"slack_configs: [{{api_url: '{picky.url}/', text: fancy}}]", "1 in a plainer form"),
]:
    check(counted(integration, words) == reasons, f"the counted reasons are {reasons}")
done()
