"""The findings of a run's *follow-ups*: the further simulations that measure what the run can't
tell by itself. ``chainsim.runs.follow_ups`` makes them."""

from collections.abc import Sequence

import msgspec

from chainsim.results.figures.downtime.yearly import Downtime
from chainsim.results.figures.reference import Reference
from chainsim.results.values.service.periods import Service
from chainsim.results.values.steady_load import ServedLoad


class FollowUpResults(msgspec.Struct, frozen=True, kw_only=True):
    """The result of each follow-up; None for one that didn't run."""

    baseline: Reference | None = None
    """The same run without faults."""
    calls: Reference | None = None
    """That run too, if it only has to show what the calls of contracts were to move."""
    probe: Service | None = None
    """The service under the same faults, with a request always waiting."""
    loads: Sequence[ServedLoad] | None = None
    """The run's steady loads, with the verdicts of longer loads and with their bottlenecks."""
    downtime: Downtime | None = None
    """The expected downtime per year."""
