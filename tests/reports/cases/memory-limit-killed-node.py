"""Three nodes with 256 MiB each get ten times the alerts that fit. The one that got the posts is killed while it is full.

It starts again within the same limit, and a critical alert that is posted to it is notified.
"""

import time

from lib import done
from storm import Storm

from cluster import wait_joined

storm = Storm()
storm.rage()
node = storm.nodes[0]
node.kill()
node.spawn()
node.ready(limit=30)
wait_joined(storm.nodes)
storm.pages("DiskFull", [node])
time.sleep(15)
storm.outlived("the start")
done()
