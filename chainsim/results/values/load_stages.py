"""The outcome of a load whose rate rises and falls in *stages*.

A load *offers* arrivals (requests, transfers or trades), and the network has *served* one once it
has a result. The *backlog* is the arrivals that are due, but not served. Rates are per hour. These
structs are part of a run's summary, and the manual is generated from their docstrings.
"""

from typing import NamedTuple

import msgspec


class ServedStage(msgspec.Struct, frozen=True, kw_only=True):
    """The outcome of one stage of a load."""

    from_us: int
    """The start of the stage."""
    until_us: int
    """Its end, or the end of the load if that is earlier."""
    from_per_hour: int
    """The offered rate at its start."""
    to_per_hour: int
    """The offered rate at its end."""
    offered_per_hour: int
    """The mean offered rate, without the hours in which the load pauses."""
    served_per_hour: int
    """The mean rate of the results that came during the stage, even for earlier arrivals."""
    p50_us: int | None
    """The median time to finality of the stage's arrivals; None if it has none."""
    p95_us: int | None
    """Their 95th percentile."""
    p99_us: int | None
    """Their 99th percentile."""
    open: int
    """The stage's arrivals that never got a result. If there are any, the percentiles are only
    lower bounds."""
    backlog: int
    """The arrivals of this and earlier stages that had no result at its end. Even a network that
    keeps up has some under way."""


class BacklogSpell(msgspec.Struct, frozen=True, kw_only=True):
    """A time in which the backlog of a load grew, so that latency rose by over a second."""

    from_us: int
    """When the backlog began to grow."""
    offered_per_hour: int
    """The offered rate at that time."""
    cleared_us: int | None
    """When its last arrival got a result; None if some never did."""
    in_fault: bool
    """Whether a fault was active while it began to grow."""
    is_due_to_faults: bool
    """Whether faults stopped the service, or kept clients from it, for at least half of the time by
    which latency rose. Otherwise the spell is an overload."""
    peak: int
    """The largest number of its arrivals that waited at once."""


class LoadPoint(NamedTuple):
    """One interval of a load's chart. It begins where the previous one ends, or with the load."""

    until_us: int
    offered_per_hour: int
    served_per_hour: int
    p50_us: int | None
    p99_us: int | None
