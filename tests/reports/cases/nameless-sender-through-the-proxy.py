"""Prometheus posts through the sign-on proxy, without a name. That works without rights; with them, everybody is told."""

from lib import Hook, Server, alert, check, ctl, done, silence, wait_for, webhook

PASSED_ON = {"X-Forwarded-For": "192.0.2.7"}


def run(status, *rights):
    server = Server(webhook(Hook()), "--web.trusted-proxy=127.0.0.1", "--web.user-header=X-User", *rights)
    check(server.call("POST", "/api/v2/alerts", [alert("Down")], PASSED_ON)[0] == status, f"alerts get {status}")
    check(server.call("POST", "/-/reload", None, PASSED_ON)[0] == status, f"a reload gets {status}")
    check(server.call("POST", "/api/v2/silences", silence("a=b"), PASSED_ON)[0] == 403, "a silence needs a name")
    wait_for(lambda: "turned away" in server.log(), 2)
    for where, text in {"the log": server.log(), "the page": server.get("/").text, "doctor": ctl("cluster", "doctor", url=server.url).stdout}.items():
        check(("turned away" in text) == (status == 403), f"{where} warns only of refused alerts")


run(200)
run(403, "--web.may-silence=sre{}")
done()
