"""A rule runs less often than Prometheus looks back (10m against 5m; here 10s against 5s), and its alert never ends.
replay sees one firing, as the receiver did."""
import time

from lib import ROOT, Hook, Server, check, ctl, done, webhook
from prometheus import Prometheus

hook = Hook()
server = Server(webhook(hook))
target = {"static_configs": [{"targets": [f"127.0.0.1:{server.port}"]}]}
source = Prometheus(10, "--query.lookback-delta=5s", config={"alerting": {"alertmanagers": [target]}}).flag
time.sleep(55)
told = [body["status"] for body in hook.json()]
check(told == ["firing"], f"the receiver got {told}")
said = ctl("replay", source, "--step=1s", "--since=2m", server.conf_path)
check(said.stdout.startswith("1 firing"), f"replay says: {said.stdout}{said.stderr}")
with open(f"{ROOT}/later.yml", "w") as out:
    out.write(webhook(hook).replace("200ms", "8s"))
said = ctl("replay", source, "--step=1s", "--since=2m", "--exit-code", server.conf_path, f"{ROOT}/later.yml")
check(said.returncode == 0, f"a longer group_wait loses nothing: {said.stderr}")
done()
