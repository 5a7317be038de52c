"""What the benchmark needs from the operating system: CPU clocks, memory, a private
network, and the load driver built on first use."""
import json
import os
import pathlib
import re
import struct
import subprocess

import harness

HERE = pathlib.Path(__file__).resolve().parent.parent
private_net = False


def isolate():
    """Enter a private network; false where that is not permitted, and then the benchmark runs on the shared loopback."""
    global private_net
    private_net = harness.isolate()
    if private_net:
        # Many short-lived connections need many ports; those below are for servers.
        try:
            pathlib.Path("/proc/sys/net/ipv4/ip_local_port_range").write_text("32100 65500")
            pathlib.Path("/proc/sys/net/core/somaxconn").write_text("16384")
        except OSError:
            pass
    return private_net


def loopback_counters():
    """(bytes, packets) that went over the loopback device of this network namespace."""
    for line in pathlib.Path("/proc/self/net/dev").read_text().splitlines():
        if line.strip().startswith("lo:"):
            f = line.split(":")[1].split()
            return int(f[0]), int(f[1])
    return 0, 0


def rss_mib(pid, key="VmRSS"):
    for line in pathlib.Path(f"/proc/{pid}/status").read_text().splitlines():
        if line.startswith(key + ":"):
            return int(line.split()[1]) / 1024
    return 0.0


def written_bytes(pid: int) -> int:
    return int(re.search(r"^write_bytes: (\d+)", pathlib.Path(f"/proc/{pid}/io").read_text(), re.MULTILINE)[1])


def reset_peak(pid):
    try:
        pathlib.Path(f"/proc/{pid}/clear_refs").write_text("5")
    except OSError:
        pass


def steal_and_busy():
    """(total jiffies, idle jiffies, steal jiffies) of the machine, to judge how quiet it was."""
    f = [int(x) for x in pathlib.Path("/proc/stat").read_text().splitlines()[0].split()[1:]]
    return sum(f[:8]), f[3] + f[4], f[7]


def driver_path():
    return harness.compiled(HERE / "driver.rs", "rustc", "--edition", "2021", "-C", "opt-level=3", "-C", "panic=abort")


class _Proc:
    def __init__(self, *args):
        self.p = subprocess.Popen([driver_path(), *args], stdin=subprocess.PIPE,
                                  stdout=subprocess.PIPE, text=True)

    def ask(self, line):
        self.p.stdin.write(line + "\n")
        self.p.stdin.flush()
        got = self.p.stdout.readline()
        if not got:
            raise RuntimeError(f"driver ended at: {line}")
        return got.strip()

    def close(self):
        try:
            self.p.stdin.write("quit\n")
            self.p.stdin.close()
        except OSError:
            pass
        try:
            self.p.wait(5)
        except subprocess.TimeoutExpired:
            self.p.kill()
            self.p.wait()
        self.p.stdout.close()

    def __enter__(self):
        return self

    def __exit__(self, *exc):
        self.close()


class Load(_Proc):
    """The closed-loop HTTP client."""

    def __init__(self, port, conns, tmp):
        super().__init__("load", f"127.0.0.1:{port}", str(conns))
        assert self.p.stdout.readline().strip() == "ready"
        self.tmp = tmp

    def plan(self, requests):
        path = os.path.join(self.tmp, f"plan-{self.p.pid}")
        n = 0
        with open(path, "wb") as f:
            for r in requests:
                f.write(struct.pack("<I", len(r)))
                f.write(r)
                n += 1
        assert int(self.ask("plan " + path)) == n
        os.unlink(path)
        return n

    def go(self):
        r = json.loads(self.ask("go"))
        bad = sum(v for k, v in r["status"].items() if not k.startswith("2"))
        if bad or r["errors"]:
            raise RuntimeError(f"load: {r}")
        return r


class Sink(_Proc):
    """The webhook receiver: counts and times deliveries."""

    def __init__(self):
        super().__init__("sink")
        self.port = int(self.p.stdout.readline())

    def reset(self):
        assert self.ask("reset") == "ok"

    def stats(self):
        return json.loads(self.ask("stats"))
