"""A Prometheus pair posts the same alerts with two links and changing values. That writes nothing, and a new alert a few pages."""
import pathlib
import time

from lib import Hook, Server, alert, check, done, stamp, webhook

hook, start = Hook(), stamp(-60)
server = Server(webhook(hook))


def post(turn, name="Steady"):
    server.send(alert(name, {"summary": f"at {turn}"}, starts=start, ends=240, url=f"http://prometheus-{turn % 2}/graph"))


def files():
    return {path: path.read_bytes() for path in pathlib.Path(server.storage).rglob("*") if path.is_file()}


post(0)
assert hook.wait(1)
time.sleep(5)
before = files()
for turn in range(1, 11):
    post(turn)
    time.sleep(0.4)
check(files() == before, "no file changes")
check(server.alerts()[0]["annotations"] == {"summary": "at 10"}, "the API has the last text")
post(0, "New")
assert hook.wait(2)
time.sleep(1)
check(all(data == before[path] for path, data in files().items() if path.suffix == ".redb"), "a new alert goes into the journal")
server.kill()
check(len(server.start().alerts()) == 2, "both alerts survive a kill")
done()
