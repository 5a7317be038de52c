"""--config.auto-reload takes an edited file, logs a failure once, and tries again when a missing file has come.

prometheus/alertmanager #5222.
"""
import json
import pathlib
import time

from lib import ROOT, Hook, Server, alert, check, done, wait_for, webhook

hook = Hook()
token = pathlib.Path(ROOT) / "token"
first = webhook(hook)
server = Server(first, "--config.auto-reload", "--config.auto-reload-interval=200ms")


def is_loaded(value):
    return wait_for(lambda: server.metric("alertmanager_config_last_reload_successful") == value, 10)


def receivers():
    return [each["name"] for each in server.call("GET", "/api/v2/receivers")[1]]


server.write_config(first.replace(": hook", ": second"))
check(wait_for(lambda: receivers() == ["second"], 10), "an edited file takes effect")
server.write_config("route: [")
check(is_loaded(0), "an invalid file shows in the metric")
server.send(alert("A"))
check(hook.wait(1, 5) and hook.json()[0]["receiver"] == "second", "the old configuration goes on")
server.write_config(json.dumps({"route": {"receiver": "third"}, "receivers": [
    {"name": "third", "incidentio_configs": [{"url": hook.url, "alert_source_token_file": str(token)}]}]}))
check(wait_for(lambda: str(token) in server.log(), 10), "a missing file is named")
time.sleep(2)
check(server.log().count("Loading configuration file failed") == 2, "each failure is logged once")
token.write_text("secret")
check(is_loaded(1) and receivers() == ["third"], "the reload succeeds once the file is there")
time.sleep(2)
check(server.log().count("change detected") == 4, "nothing is reloaded without a change")
done()
