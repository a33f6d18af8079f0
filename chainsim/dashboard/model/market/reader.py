"""Reads the state of the market for a frame of the dashboard.

It sorts *items* (payments, trades, and planned transactions or *steps* such as bids) into those
that have ended, wait too long, are under way or are upcoming. A finished deal is judged only
once, so the cost of a frame doesn't grow with the length of the run.
"""

from collections import deque
from collections.abc import Iterable, Mapping
from operator import attrgetter
from typing import Final, Literal

import msgspec

from chainsim.checks.money.books import Books
from chainsim.dashboard.model.live_run import LiveRun
from chainsim.dashboard.model.market.items import Item, items_of_rows, items_of_steps
from chainsim.dashboard.model.market.parties import Party, read_parties
from chainsim.dashboard.model.market.standing import Standing, blocked_rows, value_by_state
from chainsim.results.figures.money.running import RunningTable, Update
from chainsim.results.figures.money.value_date import value_date
from chainsim.results.history.request_log import RequestRow
from chainsim.results.tables.run_tables import Tables
from chainsim.results.tables.settlements.movement import Movement
from chainsim.results.tables.settlements.table import SettlementTable
from chainsim.results.values.money.totals import Settlements, Sum
from chainsim.results.values.money.valuation import Valuation
from chainsim.support.text.subjects import DEFINING, Subjects
from consensus.types import NodeId
from scenarios.plan.order import body_of

MAX_NAME_LENGTH: Final = 40
KEPT: Final = 100
"""The number of finished items that are kept for display."""

Freeze = Literal["account", "amount"]
"""Whether a freeze covers whole accounts, or only an amount in them."""


class Market(msgspec.Struct, frozen=True, kw_only=True, eq=False):
    """The state of the market at one moment."""

    ended: list[Item]
    """The latest items that settled, failed or were executed, the newest first."""
    held: list[Item]
    """The items that have waited longer than is normal: overdue ones first, then by size."""
    under_way: list[Item]
    upcoming: list[Item]
    parties: Mapping[NodeId, Party]
    currency: str
    """The currency of ``parties``: the only one in use, or else the home currency."""
    money: Settlements
    """The totals of all settlements so far. ``standing`` splits them by state."""
    standing: Standing
    is_late: bool
    """Whether any settlement was late, and the run's final verdict would warn of that."""
    is_delayed: bool
    """Whether a settlement was on time, but slower than is normal."""
    extended_until_us: int | None
    """While the day is kept open after its close: the time at which it ends at the latest."""
    table: SettlementTable
    steps: Mapping[int, RequestRow]
    """The requests of the planned transactions, by their position in the plan."""
    absent: Mapping[int, NodeId]
    """Step -> the client whose absence (it is down or cut off) keeps the step from being sent."""
    candidates: frozenset[NodeId]
    """The nodes that have applied for the validator set, and follow the chain meanwhile."""
    books: Books
    """The balances and other ledger state, as the money checks track them."""
    names: Mapping[str, str]
    subjects: Subjects
    """The units and terms of assets and sales, which descriptions of transactions need."""

    @property
    def overdue_orders(self) -> list[str]:
        """The transaction type of each order of an authority that is overdue."""
        return [item.overdue_order for item in self.held if item.overdue_order]

    @property
    def freezes(self) -> dict[str, Freeze]:
        """The parties whose assets an authority has frozen, each with its widest freeze."""
        books, owner = self.books, self.table.owner
        freezes: dict[str, Freeze] = {
            owner(account): "amount" for (account, _), orders in books.orders.items() if orders
        }
        for account, party in books.full_freezes:
            freezes[party or owner(account)] = "account"
        return freezes

    def name(self, party: str) -> str:
        """A party's name as in the report, or its id if that name would fill a whole box."""
        name = self.names.get(party, party)
        return name if len(name) <= MAX_NAME_LENGTH else party


class MarketReader:
    """Reads a ``Market`` from a live run. A run that is rewound needs a new reader."""

    def __init__(self, run: LiveRun) -> None:
        simulation = run.simulation
        measurement = simulation.measurement
        self.source: Final = measurement.settlements, len(simulation.plan)
        """Identifies the execution and plan that this reader follows, to tell when it is stale."""
        self._run: Final = run
        requests = measurement.requests(run.now_us)
        self._table: Final = RunningTable(measurement.settlements, measurement.log, requests)
        self._valuation: Final = Valuation(run.scenario, simulation.genesis)
        self._currency = self._valuation.home
        if len(simulation.genesis.currencies) > 1:
            planned = measurement.settlements.read(requests, is_idle=False)
            self._currency = planned.sole_currency or self._currency
        self._is_late = False
        self._is_delayed = False
        # An upcoming step may refer to an auction or a series that is not on the ledger yet.
        self._subjects: Final = Subjects.of(simulation.genesis)
        for step in requests.planned:
            if step.plan and step.type in DEFINING:
                self._subjects.learn(body_of(step.plan))
        self._finished: Final[deque[Item]] = deque(maxlen=KEPT)
        self._blocked: Final[list[tuple[str, Sum]]] = []
        """The asset and value of each finished payment that an authority's order stopped."""
        self._market: Market | None = None
        self._place: tuple[int, ...] = ()
        """The run's position when ``_market`` was read; it is read again once that changes."""

    def for_frame(self) -> Market:
        """Returns the current state of the market, which is cached until the run advances."""
        place = (*self._run.place, self._run.result is not None)
        if self._market is None or self._place != place:
            self._market, self._place = self._read(), place
        return self._market

    def tables(self) -> Tables:
        """Returns the run's current result tables, reusing the rows of finished deals."""
        now_us, table = self._run.now_us, self.for_frame().table
        rows = [*self._table.finished, *table.rows]
        return Tables(
            requests=self._run.simulation.measurement.requests(now_us),
            settlements=msgspec.structs.replace(table, rows=rows),
            value_date=value_date(rows, table.clock, now_us, table.decimals),
        )

    def _read(self) -> Market:
        run, suite, now_us = self._run, self._run.simulation.suite, self._run.now_us
        assert suite.audit is not None
        suite.catch_up()
        finished_rows, table, steps, money, retired = self._update()
        self._note_delays((*finished_rows, *table.rows))
        finished = list(items_of_rows(finished_rows, steps, self._valuation))
        items = list(items_of_rows(table.rows, steps, self._valuation))
        overdue_before_us = now_us - table.normal_wait.at(now_us)
        for item in items_of_steps(steps, (*finished, *items), overdue_before_us):
            if item.step is None or item.step.step not in retired:
                items.append(item)
            elif not item.prepares_trade:
                finished.append(item)
        self._finished.extend(sorted(finished, key=attrgetter("ended_us")))
        ended, held, under_way, upcoming = [], [], [], []
        for item in items:
            waited_us = 0 if item.planned_us is None else now_us - item.planned_us
            if item.ended_us is not None:
                ended.append(item)
            elif item.is_overdue or table.normal_wait.is_exceeded(now_us - waited_us, now_us):
                held.append(item)
            elif item.is_routine:
                continue
            elif item.planned_us is not None and item.planned_us <= now_us:
                under_way.append(item._replace(is_under_way=True))
            else:
                upcoming.append(item)
        self._blocked.extend(blocked_rows(finished, table))
        # A waiting item that an order blocks may still settle, unless the run is over.
        blocked = [*self._blocked, *blocked_rows(items if run.over else ended, table)]
        shown = [*self._finished, *(item for item in ended if not item.is_routine)]
        return Market(
            ended=_newest_first(shown),
            held=sorted(held, key=lambda item: (not item.is_overdue, -item.worth)),
            under_way=sorted(under_way, key=lambda item: -item.worth),
            upcoming=sorted(upcoming, key=lambda item: (item.planned_us is None, item.planned_us)),
            parties=read_parties(run, suite.audit.books, table, held, self._currency),
            currency=self._currency,
            money=money,
            standing=value_by_state(money, held, blocked, is_over=run.over),
            is_late=self._is_late,
            is_delayed=self._is_delayed,
            extended_until_us=None if run.over else _extended_until_us(table),
            table=table,
            steps=steps,
            absent=run.simulation.measurement.log.absent,
            candidates=frozenset(run.simulation.measurement.log.candidates),
            books=suite.audit.books,
            names=run.model.info.parties,
            subjects=self._subjects,
        )

    def _update(self) -> Update:
        result = self._run.result
        if result is None:
            return self._table.read(self._run.now_us)
        # The run is over. The simulation may have gone on after its result was measured, so show
        # the result's own table, which agrees with the summary.
        self._finished.clear()
        self._blocked.clear()
        tables = result.measures.tables
        steps = dict(enumerate(tables.requests.planned))
        return Update([], tables.settlements, steps, result.money)

    def _note_delays(self, rows: Iterable[Movement]) -> None:
        # A scenario can compress a day into seconds. Even a healthy network then carries some
        # transfers past the day's end, so only obligations such as coupons count as late.
        is_real = self._run.model.info.clock.is_real or self._run.scenario.calendar.hours
        for row in rows:
            if is_real or row.is_owed:
                self._is_late |= row.outcome == "late"
                self._is_delayed |= row.is_delayed


def _newest_first(items: list[Item]) -> list[Item]:
    """Sorts items that have ended, given in the order of execution. Of those that ended in one
    block, the ones that moved value come first."""
    with_value = [item for item in reversed(items) if item.rows]
    others = [item for item in reversed(items) if not item.rows]
    return sorted(with_value + others, key=attrgetter("ended_us"), reverse=True)


def _extended_until_us(table: SettlementTable) -> int | None:
    """The latest end of the business day, if it is kept open for a waiting settlement."""
    clock = table.clock
    for row in table.rows:
        overtime = row.due.overtime
        if (
            clock.hours
            and overtime
            and row.outcome == "open"
            and overtime.close_us <= table.until_us
        ):
            return clock.hours.extended(overtime.close_us, clock.extension_us)
    return None
