"""An HTTPS_PROXY that is no URL stops neither the server nor the receivers that do not need it."""

from lib import Hook, Server, alert, check, done, webhook

for value in ('"http://127.0.0.1:1"', "http://127.0.0.1:1 ", "http://:"):
    hook = Hook()
    server = Server(webhook(hook, receiver="    http_config: {proxy_from_environment: true}"), env={"HTTPS_PROXY": value})
    server.send(alert("Test"))
    check(hook.wait(1), f"notified with {value!r}")
check("HTTPS_PROXY" in server.log(), "the log names the variable that cannot be used")
done()
