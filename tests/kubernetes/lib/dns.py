"""A CoreDNS for the pods of one run, so that other runs notice neither its cache nor its failure."""
import ipaddress
import itertools
import subprocess
from typing import TypeVar

from .installs import Install
from .namespace import HUB, Object, cluster, until
from .run import Run

CACHE_SECONDS = 30
AnyInstall = TypeVar("AnyInstall", bound=Install)


class Dns:
    """It starts without a cache."""

    NUMBERS = itertools.count(100)

    def __init__(self, run: Run) -> None:
        self.run, self.address = run, str(ipaddress.ip_address(HUB) + next(self.NUMBERS))
        self.start()

    def start(self, *cache: str) -> None:
        self.process = self.run.spawn("coredns", *cluster("dns", self.address, *cache))
        self.run.namespace.note("DNS runs")

    def stop(self) -> None:
        self.process.kill()
        self.process.wait()
        self.run.namespace.note("DNS is down")

    def renew_cache(self) -> None:
        """Starts with an empty cache and looks up the pods, so that their addresses stay in it for the whole lifetime."""
        pods = self.run.install.pods()
        if not pods:
            return

        self.stop()
        self.start(str(CACHE_SECONDS))
        until("DNS answers", lambda: all(map(self._resolves, pods)), 30)
        self.run.namespace.note(f"DNS keeps the pods' addresses for {CACHE_SECONDS} s")

    def _resolves(self, pod: Object) -> bool:
        name = f"{self.run.install.peer_name(pod)}.{self.run.namespace.name}.svc.cluster.local"
        lookup = subprocess.run(["busybox", "nslookup", name, self.address], capture_output=True, text=True, check=False)
        return pod["status"]["podIP"] in lookup.stdout.split()

    def use(self, spec: Object) -> None:
        spec["template"]["spec"].update(dnsPolicy="None", dnsConfig={
            "nameservers": [self.address], "options": [{"name": "ndots", "value": "5"}],
            "searches": [f"{self.run.namespace.name}.svc.cluster.local", "svc.cluster.local", "cluster.local"]})


def cached(run: Run, install: AnyInstall) -> AnyInstall:
    """Lets each rollout begin just after DNS has cached the pods. With a cache of any age, two runs could not be compared."""
    server = Dns(run)
    install.changes = [*install.changes, server.use]
    install.before_rollout = server.renew_cache
    return install
