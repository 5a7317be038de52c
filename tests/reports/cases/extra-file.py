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
extra.write_text(text.replace("webhook_url", "hook"))
status, answer = server.call("POST", "/-/reload")[:2]
check(status == 500 and "extra.yml:1" in answer, f"an error names the file and the line: {answer}")
done()
