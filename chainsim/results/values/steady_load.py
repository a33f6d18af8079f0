"""The outcome of a steady load: the rate served, the backlog and the bottleneck.

A *steady load* is a workload that offers requests at a given rate. If the network falls behind, a
*trial* can test a suspected bottleneck: it runs an overload again with one setting doubled or
halved, which is called a *relief*. These structs are part of a run's summary, and the manual is
generated from their docstrings. Names ending in ``_ppm`` are in parts per million.
"""

from fractions import Fraction
from operator import attrgetter
from typing import Final, Literal

import msgspec

from chainsim.results.values.load_stages import BacklogSpell, LoadPoint, ServedStage
from consensus.types import NodeId
from scenarios.values.units import HOUR_US

WINDOW_SETTING: Final = "genesis.policies.request_window"

Delay = Literal["outage", "absent-client", "earlier-steps", "request_window", "network"]
"""The main reason why a load's requests waited."""
Resource = Literal["cpu", "link", "downlink", "disk"]


class Use(msgspec.Struct, frozen=True, kw_only=True):
    """The load on one CPU, link or disk."""

    node: NodeId
    resource: Resource
    peer: NodeId = ""
    """The receiver, if a fault or a window limits the link to it; empty for the network card."""
    window: bool = False
    """Whether the load is the time in which data for ``peer`` waited for the TCP window."""
    in_turn: bool = False
    """Whether it includes the proposals of the other validators, because they take turns."""
    busy_ppm: int
    work_ppm: dict[str, int]
    """Shares of the busy time, largest first: ``signing``, ``verifying`` and ``executing`` for a
    CPU, message types for a link, and none for a disk."""


class Relief(msgspec.Struct, frozen=True, kw_only=True):
    """The rates at which one overload's arrivals were served before and after a setting changed.
    They show the gain, but not the capacity: in so short a time, one leader change or large block
    lowers them by much."""

    setting: str
    """The setting that was relieved."""
    value: str
    """Its new value, as ``--set`` takes it."""
    offered_per_hour: int
    """The rate of the overload, which caps ``after_per_hour``."""
    before_per_hour: int
    """The rate served with the scenario's own value."""
    after_per_hour: int
    """The rate served with the new value."""

    def gains(self, factor: Fraction) -> bool:
        """Whether the rate served rose by more than ``factor``."""
        return self.after_per_hour > factor * self.before_per_hour


class Bottleneck(msgspec.Struct, frozen=True, kw_only=True):
    """The tested limit on throughput, or else the candidates that were measured in a period."""

    resource: Literal["cpu", "link", "downlink", "disk", "setting", "none"]
    """The resource that the first of ``settings`` limits: a node's ``cpu``, ``link``, ``downlink``
    or ``disk``. It is ``setting`` for any other limit. Without ``settings``, it is a resource that
    was busy, or ``none``."""
    node: NodeId = ""
    """The node with that resource, or the client whose request window or pool is full."""
    work: str = ""
    """The work on that resource: ``signing``, ``verifying``, ``executing`` or a message type."""
    settings: tuple[str, ...] = ()
    """If ``is_tested``, the setting whose relief helped, if any did. Otherwise up to three
    candidates, the likeliest first, whose relief may change nothing."""
    description: str
    """In words: the measurements, with the gain from the relief or a ``--vary`` to test them."""
    busiest: Use | None = None
    """The busiest CPU or link, whether or not it is the limit."""
    is_tested: bool = False
    """Whether a trial relieved the likeliest settings, one at a time."""
    relief: Relief | None = None
    """The trial that confirmed the limit: its ``setting`` and new ``value``, and the rates
    ``offered_per_hour``, ``before_per_hour`` and ``after_per_hour``."""


class Backlog(msgspec.Struct, frozen=True, kw_only=True):
    """The trend of the number of requests that are due but not final."""

    growing: bool
    growth_per_hour: int
    """The rate of change, in requests; negative while the backlog drains."""


class ServedLoad(msgspec.Struct, frozen=True, kw_only=True):
    """The outcome of one workload with a rate. Its counts and rates are of *arrivals*: requests,
    transfers or trades. The result of a trade is that of its last transaction. Each period of
    opening hours is judged by itself."""

    workload: int
    """The workload's index in the scenario."""
    transactions_each: int
    """The number of transactions in one arrival: 1, except for trades."""
    offered_per_hour: int
    """The offered rate."""
    length_us: int
    """The time for which the load was offered, without the hours in which it pauses."""
    results: int
    """The arrivals that have a result, even if that is a refusal."""
    served_per_hour: int | None
    """An estimate, unless the network keeps up; None if too many arrivals are still open, or if
    there were fewer than two."""
    keeps_up: bool | None
    """Whether the network keeps up. None if the load was too short to tell, if a client is down
    with arrivals still open, or if the ledger forked and the load didn't fall behind."""
    open: int = 0
    """The arrivals that have no result yet."""
    dropped: int = 0
    """The arrivals that their clients gave up."""
    refused: int = 0
    """The results that are refusals by the ledger."""
    lacked_funds: int = 0
    """The part of ``refused`` in which the payer lacked cash or securities."""
    unplanned: int = 0
    """The trades that were left out of the plan, because no buyer could pay."""
    ends_in_outage: bool = False
    """Whether the last arrival met an outage."""
    behind_us: tuple[int, int] | None = None
    """The first period in which the network fell behind, from the last change of a fault."""
    outage_us: int = 0
    """The time without service in that period, or before it in the same opening hours."""
    delay: Delay | None = None
    """The main cause of delay; set only if the network fell behind. It is an ``outage`` or an
    ``absent-client`` if faults caused most of the waiting. Otherwise it is the ``network``, also
    if an overload stopped it, the clients' windows (``request_window``) or ``earlier-steps``."""
    bottleneck: Bottleneck | None = None
    """The result of a trial, or else the candidates in the second half of ``behind_us`` or of a
    spell. None if faults explain the backlog, and in real runs, interrupted runs and replays."""
    needs_us: int | None = None
    """If the load was too short to tell: a length that may suffice."""
    kept_up_us: int | None = None
    """The time for which the network kept up, since a fault last began or ended."""
    cleared_us: int | None = None
    """If the network keeps up after a fault: the time by which that fault's backlog had cleared."""
    probed_us: int | None = None
    """The length of the longer load that was tried, if any. Verdict, rate and bottleneck come from
    it, unless it was too short to tell as well."""
    is_tested: bool = False
    """Whether the run is a load test."""
    stages: tuple[ServedStage, ...] = ()
    """If the workload has ``stages``: a row for each that began. The rates above are then means
    over all stages, and the verdict is that of the last one."""
    spells: tuple[BacklogSpell, ...] = ()
    """If it has stages: the times in which its backlog grew."""
    curve: tuple[LoadPoint, ...] = ()
    """If it has stages: up to about 120 intervals, divided at the stages' ends, until its last
    result. Each is an array of its end, the offered and the served rate, and p50 and p99."""
    has_no_accepted_call: bool | msgspec.UnsetType = msgspec.UNSET
    """Set for a load of calls of contracts, if the ledger accepted none of them."""
    backlogs: tuple[int, ...] | msgspec.UnsetType = msgspec.UNSET
    """The backlog at the end of each interval of ``curve``."""

    @property
    def ends_with_backlog(self) -> bool:
        """Whether a backlog that grew in the stages was still there when the load ended."""
        if not self.spells:
            return False
        cleared_us = self.spells[-1].cleared_us
        return cleared_us is None or cleared_us > self.stages[-1].until_us

    @property
    def arrivals(self) -> int:
        return self.results + self.open + self.dropped

    @property
    def counted_per_hour(self) -> int:
        """The rate of results over the load's length. It is capped at the offered rate, which it
        could otherwise exceed, since a load has one more arrival than it has complete intervals."""
        return min(self.offered_per_hour, round(Fraction(self.results * HOUR_US, self.length_us)))

    @property
    def was_served_slowly(self) -> bool:
        """Whether a load that got no verdict in ``keeps_up``, such as a short spike, was served
        more slowly than it arrived."""
        return self.keeps_up is None and 0 < (self.served_per_hour or 0) < self.counted_per_hour

    @property
    def largest_spell(self) -> BacklogSpell | None:
        return max(self.spells, key=attrgetter("peak"), default=None)

    @property
    def overload_spell(self) -> BacklogSpell | None:
        """The largest spell of a backlog that faults don't explain."""
        overloads = (spell for spell in self.spells if not spell.is_due_to_faults)
        return max(overloads, key=attrgetter("peak"), default=None)

    @property
    def overload_us(self) -> tuple[int, int] | None:
        """The period whose bottleneck is of interest: that in which the network fell behind, or
        else that of ``overload_spell``."""
        spell = self.overload_spell
        if self.behind_us or spell is None:
            return self.behind_us
        return spell.from_us, spell.cleared_us or self.stages[-1].until_us

    @property
    def metered_us(self) -> tuple[int, int] | None:
        """The period in which to measure the bottleneck. None if the network kept up, or fell
        behind because of faults."""
        if self.behind_us is None or self.delay in ("outage", "absent-client"):
            return None
        return second_half(*self.behind_us)


def second_half(start_us: int, stop_us: int) -> tuple[int, int]:
    """The part of a load's period in which its bottleneck is measured, after queues have filled."""
    return start_us + (stop_us - start_us) // 2, stop_us
