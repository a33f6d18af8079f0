"""The result of a run, as ``Simulation.finish`` returns it.

``Measurement.judge`` builds it, and summaries and reports are made from it. A *step* is a planned
transaction, an *order* an authority's instruction such as a freeze, and an *obligation* a payment
that is owed, such as a coupon.
"""

from collections.abc import Sequence
from functools import cached_property

import msgspec

from chainsim.checks.base import CheckResult
from chainsim.checks.context import RunEnd
from chainsim.checks.contract_figure import ContractFigure
from chainsim.results.figures.highlights.unserved import unserved_parties
from chainsim.results.figures.measures import Measures
from chainsim.results.figures.money.totals import summarise_settlements
from chainsim.results.tables.log_table import LogLine
from chainsim.results.tables.requests.held_back import held_back
from chainsim.results.tables.settlements.movement import Movement
from chainsim.results.values.above_cap import AboveCap
from chainsim.results.values.acts import AssetTotal
from chainsim.results.values.changes import Changes
from chainsim.results.values.fork import Fork, all_culprits
from chainsim.results.values.highlights import Divergence, HeldBack, UnplannedPayment, Unserved
from chainsim.results.values.money.clock import RealCalendar
from chainsim.results.values.money.market import LogDelays
from chainsim.results.values.money.obligations import Obligations, ValueDate
from chainsim.results.values.money.totals import Settlements
from chainsim.results.values.peak_abroad import PeakAbroad
from chainsim.results.values.reserves import Shortfall
from chainsim.results.values.schedule import ScheduleRun
from chainsim.results.values.service.periods import Service
from chainsim.results.values.summary import (
    Baseline,
    Ending,
    ExpectationLine,
    FaultLine,
    Transactions,
    WatcherLine,
)
from chainsim.simulation.meter import ResourceUse
from chainsim.simulation.status import MessageCounts, WorldKind
from chainsim.support.exit_codes import ExitCode
from chainsim.support.text.moments import Clock, clock_of
from consensus.accountability.rejections import Rejection
from consensus.types import Committee
from consensus.types import Sequence as Height
from nodes.block import Block
from nodes.ledger.limit_use import HolderLimit
from scenarios.schema import Scenario


class RunResult(msgspec.Struct, frozen=True, kw_only=True, dict=True):
    """The outcome of a run; times in microseconds of virtual time."""

    ended: Ending
    scenario: Scenario | None = None
    """The scenario whose business days the run followed; None for a deployed network."""
    digest: str
    """The hash of the trace's main events, in hexadecimal. Equal runs have equal digests."""
    virtual_time_us: int
    height: int
    end: RunEnd
    """The final state of the nodes and their ledgers, as the checks see it."""
    state_root: bytes
    messages: MessageCounts
    measures: Measures
    chain: Sequence[Block]
    """The agreed chain, height 1 first."""
    checks: tuple[CheckResult, ...]
    expectations: tuple[ExpectationLine, ...]
    exit_code: ExitCode
    epochs: tuple[tuple[Height, Committee], ...]
    """The first height and the committee of each epoch."""
    beside: Baseline | None = None
    """The comparison with a fault-free run, if the scenario asks for it."""
    settling_us: int = 0
    """Time that the run continued past its duration to settle open requests."""
    world: WorldKind = "simulated"
    resources: tuple[ResourceUse, ...] = ()
    """The load on CPUs, links and disks, settling time included; empty for real processes."""
    nondeterminism: str = ""
    """A warning that an external protocol answered the same events in two ways."""
    obligations: Obligations = Obligations()
    log_delays: LogDelays | None = None
    """How much later the rows of a replayed payment log settled than the log says."""
    log_lines: Sequence[LogLine] = ()
    """The outcome of each row of the payment logs that the scenario replays."""
    calendar: RealCalendar | None = None
    fork: Fork | None = None
    """The branches of the ledger, if honest validators executed conflicting blocks."""
    schedule: ScheduleRun | msgspec.UnsetType = msgspec.UNSET
    """The replayed list of events, in a run of the protocol without a ledger; else unset."""
    warnings: tuple[str, ...] = ()
    """Warnings that this list of events may not fit the present version of the protocol."""
    rejected: dict[Rejection, int] | msgspec.UnsetType = msgspec.UNSET
    """The forgeries that nodes rejected, by reason; unset if they were not counted."""
    above_limits: tuple[HolderLimit[AssetTotal], ...] = ()
    """The limits on a security's holders, such as a maximum share, that are exceeded at the end."""
    unplanned: tuple[UnplannedPayment, ...] = ()
    """The coupons and redemptions that fell due only because ``--fault`` lengthened the run."""
    contract_figures: dict[str, ContractFigure] = {}
    """The contracts' figures, by names of the form ``CONTRACT.FIGURE``."""

    @property
    def shortfalls(self) -> tuple[Shortfall, ...]:
        return self.measures.tables.shortfalls or ()

    @property
    def above_cap(self) -> AboveCap | None:
        peak = self.measures.tables.market_value
        return peak.above_cap if peak else None

    @property
    def peak_abroad(self) -> PeakAbroad | None:
        share = self.measures.tables.share_abroad
        return share.reached if share else None

    @cached_property
    def held_back(self) -> HeldBack | None:
        """The first step that waited for a delayed step of another party, or overtook an order."""
        if self.scenario is None:
            return None
        tables = self.measures.tables
        return held_back(self.scenario, tables.requests, tables.settlements)

    @property
    def has_untested_order(self) -> bool:
        """Whether the run fails to show if a payment would slip past a delayed order, such as a
        freeze; see the concern ``untested-order``."""
        return self.held_back is not None and self.held_back.leaves_order_untested

    @property
    def ok(self) -> bool:
        """Whether all checks and expectations pass, or fail as the scenario expects."""
        return self.exit_code == ExitCode.OK

    def __bool__(self) -> bool:
        return self.ok

    @cached_property
    def clock(self) -> Clock:
        return Clock() if self.scenario is None else clock_of(self.scenario)

    @property
    def metrics(self) -> dict[str, int]:
        """The values of the known figures, by their names in ``scenarios.tables.metrics``."""
        return self.measures.values | self.measures.unrecovered

    @property
    def transactions(self) -> Transactions:
        return self.measures.transactions

    @property
    def market(self) -> dict[str, int]:
        return self.measures.market

    @property
    def faults(self) -> tuple[FaultLine, ...]:
        return self.measures.faults

    @property
    def service(self) -> Service:
        return self.measures.tables.service

    @cached_property
    def unserved(self) -> tuple[Unserved, ...]:
        return unserved_parties(self.measures.tables.requests)

    @property
    def divergences(self) -> tuple[Divergence, ...]:
        """The validators whose ledger miscalculated, without counts of the affected
        transactions."""
        return tuple(self.measures.history.divergences.lines.values())

    @property
    def culprits(self) -> tuple[str, ...]:
        """The validators against which the run recorded signed proof."""
        return all_culprits(self.measures.history.culprits, self.fork)

    @property
    def owed(self) -> Sequence[Movement]:
        """Every obligation; ``obligations`` is their summary."""
        return self.measures.tables.obligations

    @cached_property
    def money(self) -> Settlements:
        """The totals of the table of settlements."""
        return summarise_settlements(self.measures.tables.settlements)

    @property
    def changes(self) -> Changes | None:
        """The differences from the run without faults; None if the runs were not compared."""
        return self.beside.changes if self.beside else None

    @property
    def value_date(self) -> ValueDate:
        return self.measures.tables.value_date

    @property
    def watchers(self) -> tuple[WatcherLine, ...]:
        """One row per light observer."""
        return tuple(self.measures.tables.watchers)
