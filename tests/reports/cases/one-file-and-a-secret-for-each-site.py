"""Two sites share silences and one configuration. Each has its own Prometheus, and its own pager in url_file."""

import pathlib
import tempfile

from lib import ROOT, Hook, check, done
from story import Story

from cluster import free_addresses, member, wait_joined

hook, addresses, nodes = Hook(), free_addresses(2), []
text = """
route: {receiver: pager, group_by: [instance], group_wait: 1s}
receivers: [{name: pager, webhook_configs: [{url_file: pager-url}]}]
"""
for number, site in enumerate(["east", "west"]):
    directory = tempfile.mkdtemp(dir=ROOT)
    pathlib.Path(directory, "pager-url").write_text(f"{hook.url}/{site}")
    nodes.append(
        member(
            text,
            number,
            addresses,
            "--cluster.peer-timeout=1s",
            conf_path=f"{directory}/config.yml",
            wrap=("env", "-C", directory),
        )
    )
wait_joined(nodes)
story = Story(hook, nodes[1])
story.send("west-db")
story.at(15)
check(
    story.pages("west-db", path="/west"),
    f"West's alert went to {[r['path'] for r in hook.requests]}",
)
done()
