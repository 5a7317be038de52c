"""One byte of a database with 300,000 alerts changes while the server is down.

It writes a new one from memory; a kill afterwards must not lose the alerts.
"""

import time
from pathlib import Path

from lib import Server, alert, check, done


def many(i):
    labels = {"number": str(i), "part": str(i % 100), "job": "node"}
    return alert("Many", {"text": f"MARK{i:07}"}, ends=86400, **labels)


def count():
    return len(server.alerts(filter='part="0"')) * 100


server = Server("route: {receiver: nobody}\nreceivers: [{name: nobody}]\n")
for first in range(0, 300_000, 1000):
    server.send(*map(many, range(first, first + 1000)))
server.stop()
database = Path(server.storage, "carillon.redb")
content = database.read_bytes()
check(b"MARK0000500" in content, "the byte to damage is found")
database.write_bytes(content.replace(b"MARK0000500", b"NARK0000500"))
server.start(60)
time.sleep(20)
before = count()
server.kill()
server.start(60)
after = count()
check(after >= before > 0, f"about {before} alerts before the kill, {after} after it")
done()
