"""A node may have 1,024 or 4,096 files open. A storm reaches 200 teams whose webhooks never answer, or drop all packets.

Three tenths of the descriptors stay free, posts and silences work, and another team is paged at once.
"""

import os
import threading
import time
from concurrent.futures import ThreadPoolExecutor

from hanging import BlackHole, Deaf, Teams
from lib import check, done, silence


def play(limit, receiver):
    wrap = ("sh", "-c", f'ulimit -n {limit} && exec "$@"', "sh")
    teams = Teams(receiver.url, wrap)
    server, counts, over = teams.server, [], threading.Event()

    def count():
        while not over.wait(0.2):
            counts.append(len(os.listdir(f"/proc/{server.proc.pid}/fd")))

    threading.Thread(target=count, daemon=True).start()
    teams.storm(limit // 6)
    time.sleep(15)
    teams.check_pages(seconds=3)
    server.add_silence(silence("team=t0"))
    over.set()

    what = f"{type(receiver).__name__}, {limit}"
    check(max(counts) <= 0.7 * limit, f"{what}: at most {max(counts)} files are open")
    check("many open files" not in server.log(), f"{what}: nothing lacks a descriptor")
    server.kill()


cases = [(limit, kind()) for limit in (1024, 4096) for kind in (Deaf, BlackHole)]
with ThreadPoolExecutor(len(cases)) as pool:
    list(pool.map(lambda case: play(*case), cases))
done()
