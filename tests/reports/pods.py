"""Nodes that find each other by name, each on a loopback address of its own."""

import pathlib

from harness.hosts import own_machine
from lib import ROOT, Server


def own_names(table: dict[str, str]) -> None:
    """Go on in a network of one's own, where only these names resolve and DNS is down."""
    own_machine(ROOT, {name: [address] for name, address in table.items()})


def set_names(table: dict[str, str]) -> None:
    pathlib.Path(ROOT, "hosts").write_text("".join(f"{address} {name}\n" for name, address in table.items()))


def pod(config: str, address: str, peers: list[str], **more: str) -> Server:
    flags = [f"--cluster.peer={peer}:9094" for peer in peers]
    return Server(config, f"--cluster.listen-address={address}:9094", *flags, **more)
