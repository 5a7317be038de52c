"""On three nodes with 256 MiB each, 50,000 alerts begin every 30 s, and as many end, under 5,000 silences.

Each node keeps a tenth of its limit free.
"""

from concurrent.futures import ThreadPoolExecutor

from churn import Churn
from lib import done, silence

churn = Churn(50_000, lambda pod: {"summary": f"pod {pod} is not ready"}, period=30)
silences = [silence(f"instance=host-{host}") for host in range(5000)]
with ThreadPoolExecutor(16) as pool:
    list(pool.map(churn.nodes[0].add_silence, silences))
churn.run(120)
done()
