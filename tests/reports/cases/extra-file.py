"""The integrations of --config.extra-file get notifications, and the file is checked and reloaded like the main one."""

from pathlib import Path

from lib import ROOT, Hook, Server, alert, check, ctl, done, wait_for

hook, extra = Hook(lambda request: (200, {"name": "spaces/a/messages/b"})), Path(ROOT, "extra.yml")
text = f"receivers: [{{name: team, googlechat_configs: [{{webhook_url: '{hook.url}/first'}}]}}]"
extra.write_text(text)
flag = f"--config.extra-file={extra}"
server = Server("route: {receiver: team, group_by: [alertname], group_wait: 0s}\nreceivers: [{name: team}]",
                flag, "--config.auto-reload", "--config.auto-reload-interval=1s")
server.send(alert("Down", {"runbook_url": "https://runbooks.example.org/down"}))
check(hook.wait(1) and "<https://runbooks.example.org/down|Runbook>" in hook.json()[0]["text"], "the chat is notified, with the runbook")
check("/first" not in str(server.status()), "its URL is masked")
main = str(server.conf_path)
result = ctl("check-config", "--strict", flag, main)
check(result.returncode == 0 and "will not load" not in result.stderr, f"both files pass: {result.stderr}")
check(ctl("diff", "--exit-code", flag, main, url=server.url).returncode == 0, "diff finds them equal to the server's")

extra.write_text(text.replace("team", "taem"))
check(wait_for(lambda: "taem" in server.log(), 20), "a change is reloaded, and a receiver that the main file lacks is named")
check(ctl("check-config", "--strict", flag, main).returncode == 1, "--strict refuses that receiver")
main_text = Path(main).read_text()
for in_main, in_extra, words in [
    (main_text.replace("team", "renamed"), text, "has no receiver"),
    (main_text, f"---\n{text}\n" * 2, "extra.yml:3: a second document"),
    (f"{main_text}\n---\n{text}", text, "a second document"),
    (main_text, text, None),
]:
    Path(main).write_text(in_main)
    extra.write_text(in_extra)
    check(server.call("POST", "/-/reload")[0] == 200, f"{words}: the files load")
    check(server.metric("alertmanager_config_ignored_parts") == bool(words), "the metric counts what is ignored")
    check(ctl("check-config", "--strict", flag, main).returncode == bool(words), "--strict refuses only that")
    doctor = " ".join(ctl("cluster", "doctor", server.url).stdout.split())
    for where, shown in {"doctor": doctor, "Status": server.get("/status").text}.items():
        check(words in shown if words else "ignores a part" not in shown, f"{where} names only that")

extra.write_text(text.replace("webhook_url", "hook"))
status, answer = server.call("POST", "/-/reload")[:2]
check(status == 500 and "extra.yml:1" in answer, f"an error names the file and the line: {answer}")
done()
