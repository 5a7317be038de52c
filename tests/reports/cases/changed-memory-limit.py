"""The budget follows a limit that is changed at run time. With cgroup v1 it also finds that of a hidden parent."""

from pathlib import Path

from certs import QUIET
from cgroup import limits
from lib import Server, check, done, wait_for


def budget():
    return server.metric("alertmanager_alerts_memory_limit_bytes") / 2**20


(wrap,) = limits(1, 768 << 20)
group = Path(wrap[-1]).parent
limit = group / "memory.limit_in_bytes"
if limit.exists():
    (inner := group / "container").mkdir()
    enter = f'echo $$ > {inner}/cgroup.procs; mount --bind {inner} /sys/fs/cgroup/memory; exec "$@"'
    server = Server(QUIET, wrap=("unshare", "-m", "sh", "-ec", enter, "sh"))
    check(budget() == 128, f"below a hidden parent the budget is {budget()} MiB")
    server.stop()
    inner.rmdir()
server = Server(QUIET, wrap=wrap)
for size in (192, 384):
    (limit if limit.exists() else group / "memory.max").write_text(str(size << 20))
    check(wait_for(lambda size=size: budget() == size / 6, 30), f"with {size} MiB the budget is {budget()} MiB")
done()
