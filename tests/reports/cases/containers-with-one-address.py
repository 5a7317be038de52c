"""A container on each of two hosts, ports published, no advertise address: both are 172.17.0.2.

prometheus/alertmanager #1550, #1909, #2384.
"""

import time

from harness.hosts import Host
from lib import Hook, Server, alert, alone, check, ctl, done, silence, wait_for, webhook

from cluster import wait_joined

alone()
office = Host()
office.sh("ip link add br0 type bridge", "ip addr add 10.77.0.1/24 dev br0", "ip link set br0 up")
containers = []
for number in (10, 11):
    host, container = Host(), Host()
    office.connect(host, f"eth{number}")
    office.sh(f"ip link set eth{number} master br0")
    host.connect(container, "docker0")
    host.sh(
        f"ip addr add 10.77.0.{number}/24 dev eth{number}",
        "ip addr add 172.17.0.1/16 dev docker0",
        "echo 1 > /proc/sys/net/ipv4/ip_forward",
        "nft add table ip nat",
        "nft add chain ip nat pre '{ type nat hook prerouting priority -100; }'",
        "nft add chain ip nat post '{ type nat hook postrouting priority 100; }'",
        f"nft add rule ip nat pre ip daddr 10.77.0.{number} meta l4proto '{{ tcp, udp }}' th dport 9093-9094 dnat to 172.17.0.2",
        "nft add rule ip nat post ip saddr 172.17.0.0/16 masquerade",
    )
    container.sh("ip addr add 172.17.0.2/16 dev docker0", "ip route add default via 172.17.0.1")
    containers.append((container, host))

with office.entered():
    hook, nodes = Hook(host="10.77.0.1"), []
    for (container, _), own, other in zip(containers, (10, 11), (11, 10)):
        flags = ["--web.listen-address=:9093", "--cluster.listen-address=0.0.0.0:9094", f"--cluster.peer=10.77.0.{other}:9094"]
        with container.entered():
            nodes.append(Server(webhook(hook), *flags, host=f"10.77.0.{own}", port=9093, wait=False))
    for node in nodes:
        node.ready()
    wait_joined(nodes)
    time.sleep(5)
    for node in nodes:
        node.send(alert("DiskFull", starts=0, ends=600))
    check(hook.wait(1, 2), "the alert is notified at once")
    nodes[0].add_silence(silence("alertname=Other"))
    check(wait_for(nodes[1].silences, 2), "a silence reaches the other node")
    time.sleep(8)
    check(len(hook.requests) == 1, f"the alert is notified once ({len(hook.requests)})")
    check(all("--cluster.advertise-address" in node.log() for node in nodes), "the logs name the flag")
    doctor = ctl("cluster", "doctor", *[node.url for node in nodes])
    check("--cluster.advertise-address" in doctor.stdout, "so does doctor")
done()
