"""One file on both nodes, with the pod's name in a message's footer. They must still share alerts."""

import time

from lib import Hook, alert, check, done

from cluster import free_addresses, member

hook, addresses = Hook(), free_addresses(2)
CONFIG = """
route: {receiver: team, group_wait: 8s}
receivers:
- name: team
  slack_configs: [{api_url: 'URL', footer: 'sent by $(POD_NAME)'}]
""".replace("URL", hook.url)
nodes = [
    member(
        CONFIG,
        number,
        addresses,
        "--config.expand-env",
        env={"POD_NAME": f"pod-{number}"},
    )
    for number in range(2)
]
time.sleep(5)
nodes[0].send(alert("Test"))
time.sleep(3)
nodes[0].kill()
check(
    hook.wait(1, 40),
    "the other node notifies of the alert that the killed one had accepted",
)
done()
