"""Machines with networks and files of their own, from which nothing outside can be reached. Needs root and `ip`."""

import contextlib
import ctypes
import os
import pathlib
import subprocess

CLONE_NEWNS, CLONE_NEWNET = 0x20000, 0x40000000
_libc = ctypes.CDLL(None, use_errno=True)


def _checked(status):
    if status != 0:
        raise OSError(ctypes.get_errno(), os.strerror(ctypes.get_errno()) + " (namespaces need root)")


def sh(*commands):
    subprocess.run(["sh", "-ec", "\n".join(commands)], check=True)


def own_machine(directory, names):
    """Go on with loopback alone, private mounts, and only these names: {name: addresses}. Call it before any thread starts."""
    _checked(_libc.unshare(CLONE_NEWNS | CLONE_NEWNET))
    lines = [f"{address} {name}\n" for name, addresses in {"localhost": ["127.0.0.1"], **names}.items() for address in addresses]
    pathlib.Path(directory, "hosts").write_text("".join(lines))
    pathlib.Path(directory, "resolv.conf").write_text("nameserver 127.0.0.1\n")
    sh("mount --make-rprivate /", "ip link set lo up", *(f"mount --bind {directory}/{name} /etc/{name}" for name in ("hosts", "resolv.conf")))
    for name in [name for name in os.environ if name.lower().endswith("_proxy")]:
        del os.environ[name]


class Host:
    """A network namespace. Inside `with host.entered()`, this thread's new sockets and processes belong to it."""

    def __init__(self):
        with _returning():
            _checked(_libc.unshare(CLONE_NEWNET))
            self.descriptor = os.open("/proc/thread-self/ns/net", os.O_RDONLY)
            sh("ip link set lo up")

    @contextlib.contextmanager
    def entered(self):
        with _returning():
            _checked(_libc.setns(self.descriptor, CLONE_NEWNET))
            yield

    def sh(self, *commands):
        with self.entered():
            sh(*commands)

    def connect(self, other, interface):
        """A cable between the interfaces of this name."""
        self.sh(f"ip link add {interface} type veth peer name {interface} netns /proc/{os.getpid()}/fd/{other.descriptor}")
        for host in (self, other):
            host.sh(f"ip link set {interface} up")

    def close(self):
        os.close(self.descriptor)


@contextlib.contextmanager
def _returning():
    before = os.open("/proc/thread-self/ns/net", os.O_RDONLY)
    try:
        yield
    finally:
        _checked(_libc.setns(before, CLONE_NEWNET))
        os.close(before)
