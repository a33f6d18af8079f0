"""The ``[explore]`` table: the faults that ``chainsim explore`` adds to a scenario.

That command searches for failures by running the scenario with many seeds, each of which *draws*
random faults. ``random`` and ``swarm`` are two of its strategies for drawing them. The manual is
generated from the docstrings of the fields.
"""

from typing import Annotated, Literal

import msgspec

from scenarios.tables.table import Table
from scenarios.values.units import Duration, Probability, Time

Size = Annotated[int, msgspec.Meta(ge=1, le=512)]
FaultCount = Annotated[int, msgspec.Meta(ge=0, le=1000)]
Policy = Literal[
    "attestation_max_age_business_days",
    "custody_states",
    "deadlines_while_paused",
    "forced_transfer_exceeds",
    "fx_max_age_business_days",
    "suspended_settlement",
]


class Explore(Table, frozen=True, kw_only=True):
    """The fault model of ``chainsim explore``; it has no effect on a single run."""

    sizes: tuple[Size, ...] = ()
    """Validator counts to draw from; repeat one to make it more likely. Default: the scenario's.
    A scenario without assets skips the counts at which its protocol's fault budget f is 0."""
    kinds: tuple[str, ...] = ()
    """Fault kinds to draw. Default: all."""
    behaviours: tuple[str, ...] = ()
    """Byzantine behaviours to draw. Default: all."""
    min_faults: FaultCount = 3
    """Minimum number of ordinary faults that ``random`` and ``swarm`` draw for a run."""
    max_faults: FaultCount = 8
    """Maximum number of ordinary faults that ``random`` and ``swarm`` draw for a run."""
    byzantine: Probability = 600_000
    """Probability that a run has Byzantine validators, if the fault budget allows any."""
    triggered: Probability = 250_000
    """Probability that a fault starts on a protocol event instead of at a time."""
    aligned: Probability = 250_000
    """Probability that message loss in chosen protocol rounds replaces most ordinary faults."""
    fsyncs: tuple[Duration, ...] = (1_000, 8_000)
    """Values of ``disk.fsync`` to draw from; an empty list keeps the scenario's. With the default,
    half of the seeds draw it relative to the round trip instead."""
    faults_before: Time = 0
    """Timed faults start before or soon after this time. Zero: the end of the workload."""
    slow_network: Probability = 0
    """Probability that latency is 0.5 to 4 time-outs throughout a run."""
    steady_traffic: Probability = 0
    """Probability of extra cash transfers, at least one per time-out, until long after the faults.
    If above zero, every run with a censor or a slow network gets them too."""
    policies: tuple[Policy, ...] = ()
    """Fields of ``genesis.policies`` that each seed draws anew. Default: none."""
    small_limits: Probability | None = None
    """Probability that a run has small ``[consensus.limits]``, windows and blocks, and frequent
    compactions. Left out: 35 %."""
    configure: Probability | None = None
    """Probability that a run changes consensus settings with the verb ``configure``. Left out: 7 %
    under PBFT and QBFT with up to 7 validators, unless ``kinds``, ``expect.within`` or
    ``expect.checks`` is set."""

    def __post_init__(self) -> None:
        if self.min_faults > self.max_faults:
            raise ValueError(f"`max_faults` must be at least `min_faults` ({self.min_faults})")
