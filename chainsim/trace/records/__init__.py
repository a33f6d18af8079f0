"""The trace records of a run, in execution order; ``at_us`` is virtual time.

Checks, summary, dashboard and report consume these records, so observing can't change a run.
"""

from chainsim.trace.records.stored import *  # noqa: F403
from chainsim.trace.records.transient import *  # noqa: F403
