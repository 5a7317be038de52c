"""The volume has no locks, as NFSv3 without statd. Silences are accepted and kept.

prometheus/prometheus #13390, NetApp/trident #175."""

from pathlib import Path

from harness.compiled import compiled
from lib import Hook, Server, check, done, silence, webhook

server = Server(webhook(Hook()), wrap=[compiled(Path(__file__).parents[1] / "no-locks.c", "cc")])
server.add_silence(silence("job=db"))
check(server.log().count("no file locks") == 1, "the log warns once")
server.kill()
server.spawn()
server.ready()
check(len(server.silences()) == 1, "the silence is there after a kill")
done()
