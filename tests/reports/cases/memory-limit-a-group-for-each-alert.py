"""Three nodes with 256 MiB each get ten times the alerts that fit: tiny ones, each in a group of its own.

None dies, a critical alert is notified on time, and afterwards memory and disk return to where they were.
"""

from lib import done
from storm import Storm

storm = Storm(to=1, tiny=True)
storm.rage()
storm.recovers()
done()
