"""Several nodes on loopback that form one cluster."""

from lib import Server, free_port, wait_for


def members(configs, *flags, wraps=None):
    """One node for each configuration, named n0, n1 and so on, which is also their order in the cluster.

    `wraps`: by a node's number, what to put before its command.
    """
    addresses = [f"127.0.0.1:{free_port()}" for _ in configs]
    peers = [f"--cluster.peer={address}" for address in addresses]
    return [
        Server(
            config,
            f"--cluster.listen-address={own}",
            f"--cluster.peer-name=n{number}",
            *peers,
            *flags,
            wrap=(wraps or {}).get(number, ()),
        )
        for number, (config, own) in enumerate(zip(configs, addresses))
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
