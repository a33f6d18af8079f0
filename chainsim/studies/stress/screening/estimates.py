"""Estimates the cost of an outage for a stress test, by simulating only the period that it affects.

A ``Market`` runs a scenario's transactions on a ledger, without consensus. It first runs
*undisturbed*, that is, without faults, and its state is recorded at about a hundred times, the
*landmarks*. A run with an outage branches off from that run. It stops at a later landmark at which
its ledger equals the undisturbed one again, since the rest of both runs is then the same.

A *row* (``Movement``) is one payment, trade or other settlement, and its *counterpart* is the same
settlement in the undisturbed run. ``Join`` compares rows with their counterparts, to see what the
outage delayed or made fail. Only the rows that the outage may have changed need that comparison.

A party's *net debit* is what it has paid minus what it has received on a day. Its peak is the
liquidity that the party needs.
"""

from collections.abc import Iterable, Mapping, Sequence
from typing import Final, NamedTuple

from msgspec import UNSET
from msgspec.structs import replace

from chainsim.results.comparison.baseline import Join
from chainsim.results.figures.harm.held_up import DayValues, hold_ups
from chainsim.results.figures.harm.impact import impacts
from chainsim.results.figures.harm.overrun import overruns
from chainsim.results.figures.harm.queued import queued
from chainsim.results.figures.harm.total_harm import total_harm
from chainsim.results.figures.harm.turns import Turns
from chainsim.results.figures.money.loss_attribution import setbacks_of
from chainsim.results.figures.money.totals import summarise_settlements
from chainsim.results.tables.requests.table import Requests
from chainsim.results.tables.settlements.credit import splice_credit_days
from chainsim.results.tables.settlements.liquidity import Peaks
from chainsim.results.tables.settlements.movement import Movement
from chainsim.results.tables.settlements.table import SettlementTable
from chainsim.results.values.money.valuation import Valuation
from chainsim.results.values.spans import NEVER_US, Spans
from chainsim.runs.build import Simulation
from chainsim.studies.planning.money import Harm, Money, uses_ledger_queue
from chainsim.studies.stress.screening.market import Market
from chainsim.studies.stress.screening.punctual import Punctual
from chainsim.studies.stress.screening.schedule import OutageSchedule, Pace
from chainsim.support.stopping import checkpoint
from chainsim.support.text.moments import clock_of
from chainsim.trace.records import Executed
from consensus.messages import Request
from consensus.types import NodeId
from nodes.ledger.store import kinds
from nodes.ledger.values.market_records import Instruction
from nodes.ledger.values.receipts import NETTING, Receipt

LANDMARKS: Final = 100
"""The approximate number of landmarks, which are spread evenly over the steps of the plan."""
_HISTORY: Final = frozenset((kinds.PAYMENT, kinds.REFERENCE, kinds.QUEUE))
"""The kinds of ledger entry that record when, and in which order, payments arrived. They are left
out when two states are compared."""
_SELF_CONTAINED: Final = ("payment", "transfer")
"""The kinds of row that are final once they have ended. A refused bid, for example, is not."""


class _Landmark(NamedTuple):
    """A moment of the undisturbed run."""

    at_us: int
    state: object
    """The market's state, from ``state_of``; None if a transaction was under way."""
    peaks: Peaks
    """The largest net debits from this landmark to the next."""


class Window(NamedTuple):
    """The part of a run from an outage's start until the market has recovered, if it does."""

    start_us: int
    stop_us: int
    """The landmark at which the market had recovered; ``NEVER_US`` if it never did."""

    def may_change(self, row: Movement) -> bool:
        """Whether a row may differ between the runs with and without the outage."""
        if (ended_us := row.ended_us) is None:
            return self.stop_us == NEVER_US
        is_past = ended_us < self.start_us and row.kind in _SELF_CONTAINED
        return ended_us < self.stop_us and not is_past


class Undisturbed:
    """The whole run of the market alone without faults, with which outages are compared."""

    def __init__(self, setup: Simulation, pace: Pace) -> None:
        self._setup: Final = setup
        self._clock: Final = clock_of(setup.scenario)
        self.landmarks: Final[list[_Landmark]] = []
        market, stride = Market(setup, pace), len(setup.plan) // LANDMARKS + 1
        self.other_receipts: Final[list[tuple[int, Receipt]]] = []
        """The time and the receipt of everything that changed a balance, except queued payments."""
        market.audit.followers.append(self._on_receipt)
        validators = market.ledger.configuration
        for at_us in sorted({0, *(step.at_us for step in setup.plan[::stride])}):
            checkpoint()
            market.run(at_us)
            self.landmarks.append(_Landmark(at_us, state_of(market), market.restart_peaks()))
        market.run()
        self.changes_validators: Final = market.ledger.configuration != validators
        """Whether the validator set changes. If so, the network's speed and outages, which were
        measured with the validators of genesis, don't apply."""
        requests, table = market.tables()
        self.requests: Final = requests
        self.table: Final = replace(table, liquidity=self._peaks_from(0, {}))
        self.unchanged: Final = _joined_with_itself(self.table)
        """The rows after a comparison with themselves. An estimate reuses them for all settlements
        that its outage doesn't affect."""
        self._valuation: Final = Valuation(setup.scenario, setup.genesis)
        self._harm: Final = total_harm(self.table, self._valuation)
        self._queued: Final = queued(self.table, self._valuation)
        self._days: Final = DayValues(self.table, self._valuation)

    def _on_receipt(self, record: Executed, receipt: Receipt, _request: Request | None) -> None:
        if receipt.postings and receipt.type != NETTING:
            self.other_receipts.append((record.at_us, receipt))

    def estimate(self, market: Market, schedule: OutageSchedule) -> Money:
        """Returns the cost of the outages in ``schedule``. ``market`` must have run without faults
        up to their start."""
        window = self.run_outage(market, schedule)
        requests, disturbed = market.tables(window.may_change)
        counterparts = list(filter(window.may_change, self.table.rows))
        unchanged = (row for row in self.unchanged if not window.may_change(row))
        table = self.joined(disturbed, counterparts, unchanged, window)
        return self.money(table, schedule.away, market.turns(), Punctual(), requests)

    def run_outage(self, market: Market, schedule: OutageSchedule) -> Window:
        """Let a market follow ``schedule`` until it has recovered, or else to its end."""
        start_us = market.now_us
        market.disturb(schedule)
        return Window(start_us, self._run_until_recovered(market, schedule.end_us))

    def joined(
        self,
        disturbed: SettlementTable,
        counterparts: Sequence[Movement],
        unchanged: Iterable[Movement],
        window: Window,
    ) -> SettlementTable:
        """Assembles the table of settlements that a complete run with the outage would have.

        ``disturbed`` has the rows that the outage may have changed, and ``counterparts`` the same
        settlements in the undisturbed run. All other rows are in ``unchanged``.
        """
        table = Join(disturbed, replace(self.table, rows=counterparts), None).table
        return replace(
            table,
            rows=[*table.rows, *unchanged],
            units={**self.table.units, **table.units},
            liquidity=self._peaks_from(window.stop_us, table.liquidity),
            credit=splice_credit_days(table.credit, self.table.credit, self._clock, window.stop_us),
        )

    def money(
        self,
        table: SettlementTable,
        away: Mapping[NodeId, Spans],
        turns: Turns,
        punctual: Punctual,
        requests: Requests | None = None,
    ) -> Money:
        """Sums up a table from ``joined`` into the money figures of a run.

        ``away`` says when nodes were down or cut off. ``turns`` says when transactions waited only
        because they were ordered behind those of an absent party. A caller may leave on-time
        payments out of the table, and pass their totals in ``punctual``. The ``requests`` of the
        run with the outage are needed only if the scenario has orders of authorities, such as
        freezes.
        """
        scenario = self._setup.scenario
        requests = replace(requests or self.requests, away=away)
        complete = replace(table, rows=[*table.rows, *punctual.equivalent_rows()])
        totals = summarise_settlements(table, with_parties=False)
        lines = punctual.added_to(totals.totals)
        lines.sort(key=lambda line: (line.asset in table.units, line.asset))
        totals = replace(totals, total_harm=total_harm(complete, self._valuation))
        # A settlement that an authority's order blocks is no harm of the outage. To exclude those,
        # the totals need ``setbacks``, the list of all delayed or failed settlements.
        if any(row.blocked_by for row in table.rows):
            totals = replace(totals, setbacks=setbacks_of(table))
        harms: dict[Harm, bool] = {
            "failed": totals.has_failures("unpaid", "failed", "unsold"),
            "late": totals.count("late") > 0,
            "owed overnight": any(day.overnight for day in table.credit),
            "open": totals.count("open") > 0 and not totals.waits_only_for_orders,
        }
        return Money(
            harms=tuple(harm for harm, is_found in harms.items() if is_found),
            totals=tuple(lines),
            queue_overflow=totals.queue_overflow,
            units=totals.units,
            decimals=totals.details.decimals,
            impacts=impacts(table, requests, scenario, self._valuation),
            total_harm=totals.total_harm,
            has_queue=uses_ledger_queue(requests),
            overruns=overruns(table, self._valuation),
            baseline_harm=self._harm,
            baseline_queued=self._queued,
            hold_ups=hold_ups(
                table, self._days, self._valuation, turns, scenario.calendar, punctual.waits
            ),
        )

    def _run_until_recovered(self, market: Market, served_us: int) -> int:
        """Run the market until it equals the undisturbed one at a landmark after ``served_us``.

        Return that landmark's time, or ``NEVER_US`` if the market had to run to its end.
        """
        after_us = max(served_us, market.now_us)
        later = [
            mark for mark in self.landmarks if mark.at_us > after_us and mark.state is not None
        ]
        # A market recovers soon or never, and a comparison is slow. So only the 1st, 2nd, 4th,
        # 8th, ... landmark is compared.
        number = 1
        while number <= len(later):
            landmark = later[number - 1]
            market.run(landmark.at_us)
            if state_of(market) == landmark.state:
                return landmark.at_us
            number *= 2
        market.run()
        return NEVER_US

    def _peaks_from(self, at_us: int, earlier: Peaks) -> Peaks:
        """Returns the peak net debits of a run that is undisturbed from ``at_us`` on. ``earlier``
        has its peaks up to that time."""
        return highest([earlier, *(mark.peaks for mark in self.landmarks if mark.at_us >= at_us)])


def highest(periods: Iterable[Peaks]) -> Peaks:
    """The largest net debits of several periods together."""
    peaks: Peaks = {}
    for period in periods:
        for key, debit in period.items():
            if debit > peaks.get(key, 0):
                peaks[key] = debit
    return peaks


def _joined_with_itself(table: SettlementTable) -> list[Movement]:
    """The rows of a table, each compared with itself as its counterpart."""
    # Most rows are on-time payments, which ``Join`` wouldn't change. Skip them to save time.
    skipped: list[Movement] = []
    rows: list[Movement] = []
    for row in table.rows:
        is_plain = row.kind in _SELF_CONTAINED and row.outcome == "on-time"
        (skipped if is_plain else rows).append(row)
    rest = replace(table, rows=rows)
    return [*Join(rest, rest, None).table.rows, *skipped]


def _without_queue_time(entry: object) -> object:
    """Makes a ledger entry comparable between runs, by erasing the time at which a trade entered
    the settlement queue. That time matters only while the trade still waits there (MATCHED)."""
    if isinstance(entry, Instruction) and entry.status != "MATCHED":
        return replace(entry, arrival=UNSET)
    return entry


def state_of(market: Market) -> object:
    """Returns everything that determines the rest of a run, for comparison with another run: net
    positions, queued payments and ledger entries. Returns None while a transaction is under way."""
    if not market.is_quiet:
        return None
    ledger, reader = market.ledger, market.ledger.reader()
    queued = [reader.existing((kinds.PAYMENT, id_)) for id_ in reader.group("queued")]
    queued.sort(key=lambda payment: (payment.payer, payment.turn))
    return (
        market.settlements.liquidity.positions(),
        [(payment.lot, payment.clock_us, payment.urgent) for payment in queued],
        {
            key: _without_queue_time(entry)
            for key, entry in ledger.entries().items()
            if key[0] not in _HISTORY
        },
    )
