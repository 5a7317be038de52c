"""Three nodes with 256 MiB each get ten times the alerts that fit: at all nodes, in 5,000 names.

None dies, a critical alert is notified on time, and afterwards memory and disk return to where they were.
"""

from lib import done
from storm import Storm

storm = Storm(to=3, names=5000)
storm.rage()
storm.recovers()
done()
