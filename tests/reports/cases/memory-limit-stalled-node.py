"""Three nodes with 256 MiB each are full of alerts with 8 kB of annotations, which are replaced every minute.

One node stalls for a minute, as on a frozen machine, and returns. Each keeps a tenth of its limit free.
"""

from churn import Churn
from lib import done


def stack_trace(pod):
    return {"description": f"{pod} stack frame at module.py line 12\n" * 200}


Churn(10_000, stack_trace, period=60).run(180, stall=range(60, 120))
done()
