"""The volume has no locks, as NFSv3 without statd. Silences are accepted and kept, and only one process writes.
Each process is on a machine of its own, whose kernel grants it the lock on the directory.

prometheus/prometheus #13390, NetApp/trident #175."""

import signal
from pathlib import Path

from harness.compiled import compiled
from lib import Hook, Server, check, done, silence, wait_for, webhook

server = Server(webhook(Hook()), wrap=[compiled(Path(__file__).parents[1] / "no-locks.c", "cc")])
server.add_silence(silence("job=db"))
check(server.log().count("no file locks") == 1, "the log warns once")
check(Path(server.storage, "carillon.lease").exists(), "the first start takes the lease")
server.kill()
server.spawn()
server.ready()
check(len(server.silences()) == 1, "the silence is there after a kill")


def another():
    return Server(webhook(Hook()), wrap=server.wrap, storage=server.storage, wait=False)


second = another()
check(second.wait_exit() == 1 and "in use by another process" in second.log(), "a second process is refused")
successor = another()
wait_for(lambda: "waiting for it to end" in successor.log(), 10)
server.add_silence(silence("job=web"))
server.stop()
successor.ready()
check(len(successor.silences()) == 2 and "damaged" not in successor.log(), "in a rolling update, the new process waits and gets all")
successor.send_signal(signal.SIGSTOP)
another().ready()
successor.send_signal(signal.SIGCONT)
check(successor.wait_exit() == 1 and "taken the data directory over" in successor.log(), "a frozen process gives way")
done()
