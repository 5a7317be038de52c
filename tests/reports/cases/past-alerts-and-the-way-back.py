"""40,000 pods come and go in one group within --data.retention. Alertmanager must still start on the directory.

It refuses an `nflog` file with a record over 4 MiB. With CARILLON_PEER_DIR set, the Alertmanager there is started too.
"""

import os
import time
from pathlib import Path

import harness
from lib import Hook, Server, check, done

from history import come_and_go, one_group


def record_sizes(data):
    at = 0
    while at < len(data):
        size = shift = 0
        while True:
            size, shift, at = size | (data[at] & 127) << shift, shift + 7, at + 1
            if data[at - 1] < 128:
                break
        yield size
        at += size


hook = Hook()
server = Server(one_group(hook))
come_and_go(server, hook, waves=8, size=5000)
time.sleep(1)
server.stop()
largest = max(record_sizes(Path(server.storage, "nflog").read_bytes()), default=0)
check(
    largest <= 4 << 20,
    f"nothing fires; the largest record of nflog has {largest} bytes",
)
if directory := os.environ.get("CARILLON_PEER_DIR"):
    program = os.path.abspath(os.path.join(directory, "alertmanager"))
    peer = harness.Server(program, server.dir, None)
    try:
        peer.start()
    except harness.Fail:
        print(peer.log().splitlines()[-1])
    check(peer.running() and peer.status(), "Alertmanager starts on the directory")
else:
    print("Alertmanager is not started: CARILLON_PEER_DIR is not set")
done()
