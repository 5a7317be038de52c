"""Several nodes on loopback that form one cluster."""

import pathlib
import tempfile

from lib import ROOT, Server, free_port, wait_for


def free_addresses(count: int) -> list[str]:
    return [f"127.0.0.1:{free_port()}" for _ in range(count)]


def member(
    config: str, number: int, addresses: list[str], *flags: str, **more: object
) -> Server:
    """The node at `addresses[number]`, with an empty data directory."""
    return Server(
        config,
        f"--cluster.listen-address={addresses[number]}",
        f"--cluster.peer-name=n{number}",
        *[f"--cluster.peer={address}" for address in addresses],
        *flags,
        **more,
    )


def members(configs, *flags, wraps=None):
    """One node for each configuration, named n0, n1 and so on, which is also their order in the cluster.

    `wraps`: by a node's number, what to put before its command.
    """
    addresses = free_addresses(len(configs))
    return [
        member(config, number, addresses, *flags, wrap=(wraps or {}).get(number, ()))
        for number, config in enumerate(configs)
    ]


def wait_joined(nodes):
    def views():
        return [node.status()["cluster"] for node in nodes]

    def whole():
        return all(
            view["status"] == "ready" and len(view["peers"]) >= len(nodes)
            for view in views()
        )

    if not wait_for(whole, 30):
        raise SystemExit(f"no cluster: {views()}")


def joined(configs, *flags, wraps=None):
    """As `members`, when all see each other and notify."""
    nodes = members(configs, *flags, wraps=wraps)
    wait_joined(nodes)
    return nodes


def joined_with_urls(config: str, urls: list[str]) -> list[Server]:
    """One node for each URL, which is what `url_file: url` gives on that node."""
    addresses, nodes = free_addresses(len(urls)), []
    for number, url in enumerate(urls):
        home = tempfile.mkdtemp(dir=ROOT)
        pathlib.Path(home, "url").write_text(url)
        place = {"conf_path": f"{home}/config.yml", "wrap": ("env", "-C", home)}
        nodes.append(member(config, number, addresses, **place))
    wait_joined(nodes)
    return nodes
