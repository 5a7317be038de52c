"""The second node is a clone of the first, and no node has --cluster.peer-name. It runs and joins."""

import os
import shutil

from lib import ROOT, Hook, Server, check, done, free_port, wait_for, webhook

hook, addresses = Hook(), [f"127.0.0.1:{free_port()}" for _ in range(2)]
peers = [f"--cluster.peer={address}" for address in addresses]
first = Server(webhook(hook), f"--cluster.listen-address={addresses[0]}", *peers)
first.stop()
copy = shutil.copytree(first.storage, os.path.join(ROOT, "clone"))
first.start()
clone = Server(webhook(hook), f"--cluster.listen-address={addresses[1]}", *peers, storage=copy)
check(wait_for(lambda: len(first.peers()) == len(clone.peers()) == 2, 10), "both see two members")
done()
