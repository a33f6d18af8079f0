"""Builds the table of settlements: a row for every planned, owed or executed movement of value.

``SettlementLog`` reads a run's blocks from the *audit*, the money checks' own bookkeeping. The
*plan* (the list of transactions that the scenario sends) adds the payments that never reached the
ledger. Each row is then *judged*: compared with its deadline, as on time, late, failed or open.

A *move* is an investor's change of custodian. The *baseline* is the same run without faults. A run
is *idle* if it stopped early because nothing more would have happened.
"""

from collections import defaultdict
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from datetime import date
from functools import cached_property
from itertools import chain
from typing import Final

import msgspec
from msgspec.structs import replace

from chainsim.checks.money.settlements import Reconciliation
from chainsim.checks.suite import CheckSuite
from chainsim.results.history.request_log import RequestRow
from chainsim.results.tables.requests.table import Requests
from chainsim.results.tables.settlements.cap_use import CapMeter
from chainsim.results.tables.settlements.credit import CreditMeter
from chainsim.results.tables.settlements.deadlines import Deadlines
from chainsim.results.tables.settlements.liquidity import LiquidityMeter, Peaks
from chainsim.results.tables.settlements.market_value import ValueMeter
from chainsim.results.tables.settlements.movement import Leg, Movement
from chainsim.results.tables.settlements.rows.attempts import (
    Attempts,
    planned_sale_times_us,
    unopened_day_payouts,
    with_refusals_ahead,
)
from chainsim.results.tables.settlements.rows.contracts import MissedCall
from chainsim.results.tables.settlements.rows.daily_payments import DailyPayments
from chainsim.results.tables.settlements.rows.intentions import Intentions, refusal_of
from chainsim.results.tables.settlements.rows.planned import (
    Trades,
    blank_rows_of_calls,
    linked,
    linked_to_calls,
    missing_rows,
)
from chainsim.results.tables.settlements.rows.random_trades import void_limited_trades
from chainsim.results.tables.settlements.rows.register import Register
from chainsim.results.tables.settlements.rows.requested import Requested
from chainsim.results.tables.settlements.rows.sales import Sales
from chainsim.results.tables.settlements.rows.verbs import CleanedDeals
from chainsim.results.tables.settlements.share_abroad import AbroadMeter
from chainsim.results.values.money.clock import (
    BusinessClock,
    RealCalendar,
    planned_openings,
    starts_of,
)
from chainsim.results.values.money.credit import CreditDay, credit_totals
from chainsim.results.values.money.ending import Ending
from chainsim.results.values.money.obligations import Obligations
from chainsim.results.values.money.totals import (
    Curve,
    HoldUp,
    Impact,
    Settlements,
    TotalHarm,
    Valued,
)
from chainsim.results.values.normal_wait import NormalWait
from chainsim.results.values.spans import NEVER_US
from chainsim.results.values.window import ends_with_duration
from chainsim.support.text.amounts import token_decimals, unit_of
from chainsim.support.text.moments import clock_of
from consensus.types import Digest
from nodes.ledger.values.records import Account, BalanceKey, Party, Rules
from scenarios.derived_facts import ends_before_plan
from scenarios.plan.context import stated_prices
from scenarios.plan.openings import hours_of, real_weeks_of
from scenarios.schema import Scenario
from scenarios.workload import Submission


class SettlementTable(msgspec.Struct, frozen=True, kw_only=True, dict=True):
    """The rows of one run, with what is needed to read them."""

    rows: Sequence[Movement] = ()
    clock: BusinessClock = BusinessClock({}, 0)
    normal_wait: NormalWait = NormalWait()
    """A row that waits longer than this is delayed."""
    until_us: int = 0
    """The time up to which the rows are known: the end of the run or, if it is idle, of its day."""
    end_us: int = 0
    """The scenario's end or, if the run was cut short, the run's."""
    sales_us: Mapping[str, int] = {}
    """When each auction or offer was planned to settle."""
    steps: Sequence[RequestRow] = ()
    """The plan, to which ``Plan.step`` refers; empty unless the ledger has contracts."""
    missed_calls: Sequence[MissedCall] = ()
    """The planned calls that have not succeeded, and have no rows since their amounts are unknown.
    ``comparison/calls.py`` finds those."""
    accounts: Mapping[str, Account] = {}
    planned_accounts: Mapping[str, Account] = {}
    """The accounts that moves were to open, even if they did not."""
    restrictions_us: Mapping[str, Sequence[int]] = {}
    """By series: when its limits on holders were changed."""
    parties: Mapping[str, Party] = {}
    first_keys: Mapping[str, bytes] = {}
    """The public key that each party of the genesis has there."""
    rules: Mapping[str, Rules] = {}
    """The compliance rules of each series."""
    suspended_deals_settle: bool = False
    """Whether the deals of an exchange still settle after its suspension."""
    currencies: Sequence[str] = ()
    units: Mapping[str, str] = {}
    """For each series: the currency of its face value, or a commodity's unit."""
    decimals: Mapping[str, int] = {}
    liquidity: Peaks = {}
    """Each party's largest net debit on each day, in minor units."""
    baseline_liquidity: Peaks | None = None
    """The liquidity of the run without faults; None unless the table is joined with that run's."""
    impacts: tuple[Impact, ...] = ()
    """The harm that the faults caused; empty unless the run without faults is known."""
    total_harm: tuple[TotalHarm, ...] = ()
    """The run's harm from any cause, the home currency first; empty until the run is judged."""
    baseline_harm: tuple[TotalHarm, ...] = ()
    """The harm in the run without faults, ordered like ``total_harm``; empty if that is unknown."""
    hold_ups: tuple[HoldUp, ...] = ()
    """For each asset, the peak value that was waiting because of the faults, the home currency
    first; empty if that is unknown."""
    curves: tuple[Curve, ...] = ()
    """The value settled over one day, in the assets of ``hold_ups``; only with 24-hour days."""
    credit: Sequence[CreditDay] = ()
    lent: Mapping[tuple[str, str], int] = {}
    """The draws of credit less the repayments, by (account, currency)."""
    moves: Sequence[Leg] = ()
    """Transfers that change no owner, and so are no settlements: investors' moves, and what parties
    pay or sell to themselves through a contract."""
    opening: Mapping[BalanceKey, int] = {}
    """The balances of genesis."""
    closing: Mapping[BalanceKey, int] = {}
    """The balances after the latest block."""
    unconverted: Valued | None = None
    """The money totals in ``sole_currency``, if that is not the home currency."""

    @property
    def sole_currency(self) -> str:
        """The currency of all business and credit; empty unless there is exactly one."""
        assets = {asset for row in self.rows for asset in (row.asset, row.series)}
        assets.update(day.currency for day in self.credit)
        used = assets.intersection(self.currencies)
        return used.pop() if len(used) == 1 else ""

    def intended_us(self, row: Movement) -> int:
        """A time on the day on which a row should settle: its value date, or else its planned day.
        It is ``NEVER_US`` if the row has neither, or if the run never reaches that date."""
        at_us = row.plan.at_us or row.ended_us or row.due.at_us
        if row.due.date is not None:
            at_us = self.clock.start_of(row.due.date)
        return NEVER_US if at_us is None else at_us

    def day_of(self, row: Movement) -> int | None:
        """The number of the day in whose totals a row counts, if any. That is its intended day,
        even if it settles late, or the day on which it settled if that is earlier."""
        at_us = min(self.intended_us(row), row.settled_us or NEVER_US)
        return None if at_us == NEVER_US else self.clock.day_number(at_us)

    def owner(self, account: str) -> str:
        """The party that owns an account; the account itself if it is unknown."""
        known = self.accounts.get(account) or self.planned_accounts.get(account)
        return known.owner if known else account

    @cached_property
    def obligations(self) -> list[Movement]:
        """The rows that a party was obliged to settle. An unsold auction counts as failed. A row
        that never reached the ledger counts only once it is overdue."""
        unsold = Ending("unsold")
        return [
            replace(row, outcome="failed", ending=unsold) if row.outcome == "unsold" else row
            for row in self.rows
            if row.is_owed and (row.is_binding or row.outcome != "open")
        ]

    @property
    def valued(self) -> Settlements:
        """The table's money totals, as a ``Settlements`` summary with its other fields empty."""
        return Settlements(
            units=dict(self.units),
            details=Obligations(decimals=dict(self.decimals)),
            impacts=self.impacts,
            total_harm=self.total_harm,
            hold_ups=self.hold_ups,
            credit=credit_totals(self.credit) or msgspec.UNSET,
        )

    def moved(self) -> dict[tuple[str, str], int]:
        """The net amounts that the settled rows, credit and moves took to each (account, asset)."""
        net = defaultdict[tuple[str, str], int](int, self.lent)
        settled = (row for row in self.rows if row.settled_us is not None)
        legs = (leg for row in settled for account in row.amounts for leg in row.legs(account))
        for source, target, asset, amount in chain(legs, self.moves):
            net[source, asset] -= amount
            net[target, asset] += amount
        return {key: amount for key, amount in net.items() if key[0]}  # "": minted or burnt


class SettlementLog:
    """Follows the audited chain of one run, and builds its table at any time."""

    def __init__(
        self,
        scenario: Scenario,
        suite: CheckSuite,
        plan: Sequence[Submission] | None,
        planned_us: Callable[[Digest], int | None],
        normal_wait: NormalWait,
    ) -> None:
        """``plan`` is None for real nodes. ``planned_us`` returns a request's planned time."""
        assert suite.audit is not None, "a run has a genesis"
        books, self._checks = suite.audit.books, suite.checks
        self._books: Final = books
        self._opening: Final = dict(books.balances)
        self._scenario: Final = scenario
        self._openings: Final = None if plan is None else planned_openings(plan)
        self._hours: Final = None if plan is None else hours_of(scenario)
        self._weeks: Final = None if plan is None else real_weeks_of(scenario)
        self.normal_wait: Final = normal_wait
        self.register: Final = Register(suite, planned_us)
        self.register.blocking.follow_moves(plan or ())
        self._requested: Final = Requested(books)
        clock = None if plan is None else clock_of(scenario)
        day_at = (lambda _at_us: books.today) if clock is None else clock.business_date
        self.liquidity: Final = LiquidityMeter(books, day_at)
        suite.audit.followers.extend((self._requested.on_receipt, self.liquidity.on_receipt))
        self.credit: Final = CreditMeter(books, clock, plan or ())
        self.cap: Final = CapMeter(books)
        self.abroad: Final = AbroadMeter(books)
        self.value: Final = ValueMeter(books, stated_prices(scenario))
        meters = self.credit, self.cap, self.abroad, self.value
        suite.audit.followers.extend(meter.on_receipt for meter in meters)
        self.calendar: RealCalendar | None = None
        """Set for a deployment, whose payment days also end in real time."""

    @property
    def ended(self) -> tuple[Sequence[Movement], ...]:
        """The lists of the rows that have ended on the ledger. They only ever grow."""
        return self.register.ended, self._requested.settled

    def read(
        self,
        requests: Requests,
        *,
        is_idle: bool,
        wanted: Callable[[Movement], bool] | None = None,
        ended: Sequence[Movement] | None = None,
    ) -> SettlementTable:
        """Build the table as of now, which must be ``requests.end_us``.

        ``wanted`` filters the rows. ``ended``, if given, is the part of ``self.ended`` to include.
        """
        starts_us = {step.step: step.start_us for step in requests.planned if step.prompt}
        deadlines = self._deadlines(requests, is_idle)._replace(starts_us=starts_us)
        books, steps, clock = self._books, requests.planned, deadlines.clock
        intentions = Intentions(requests, self._scenario)
        sales = Sales(steps, books, intentions)
        unplanned = (request for request in requests.rows if request.plan is None)
        origins = {request.digest: request for request in (*unplanned, *steps) if request.digest}
        # Collect the rows: first those that the ledger has, then those that only the plan has.
        accepted = self._accepted_rows(requests.end_us, deadlines, ended)
        of_contracts, missed_calls = [], []
        if books.genesis.contracts:
            missed_calls = list(self._missed_calls(steps, intentions, deadlines))
            of_contracts = list(
                linked_to_calls((row for row in accepted if row.is_of_contract), origins)
            )
            of_contracts += self._declared_rows(accepted, origins, DailyPayments(steps, clock))
            accepted = [row for row in accepted if not (row.is_of_contract or row.is_declared)]
        known = {row.opened_by for row in accepted if row.opened_by}
        others = [step for step in steps if step.digest not in known]
        payouts = (step for step in steps if step.type in ("COUPON_PAY", "REDEEM") and step.code)
        refused = (step for step in payouts if not (step.succeeded or intentions.excuse(step)))
        rows = [
            *(linked(row, origins.pop(row.opened_by, None)) for row in accepted),
            *missing_rows(others, books, intentions),
            *unopened_day_payouts(refused, books, self._scenario, clock, requests.end_us),
            *sales.unallotted(clock),
            *sales.bids(others),
            *sales.orders(accepted),
        ]
        for digest, row in self._requested.refused.items():
            origin = origins.get(digest)
            # Add refused requests from outside the plan. If the run has a plan (``clock.timed``), a
            # request that no client recorded came from an attacker, and is left out.
            if digest not in known and (origin.plan is None if origin else not clock.timed):
                rows.append(linked(row, origin))
        # Correct the reasons why cancelled and blocked trades ended. Below, each row is also linked
        # to the planned transactions that should have settled it, and then judged.
        rows = list(CleanedDeals(requests).explained(rows))
        rows = list(void_limited_trades(rows, steps, self._scenario))
        trades, attempts = Trades(rows, steps, intentions), Attempts(steps, requests.rows)
        blocking = self.register.blocking
        judged = [
            deadlines.judge(blocking.with_refusal_cause(attempts.planned(trades.followed(row))))
            for row in filter(wanted, rows)
        ]
        judged += map(deadlines.judge, filter(wanted, of_contracts))
        return SettlementTable(
            rows=with_refusals_ahead(judged, clock),
            clock=clock,
            normal_wait=self.normal_wait,
            until_us=max(deadlines.until_us, deadlines.foresees_us),
            end_us=max(requests.end_us, self._scenario.duration if is_idle else 0),
            sales_us=planned_sale_times_us(steps),
            steps=steps if books.genesis.contracts else (),
            missed_calls=missed_calls,
            accounts=books.accounts,
            planned_accounts=blocking.planned_accounts,
            restrictions_us=dict(blocking.restrictions_us),
            parties=books.parties,
            first_keys={party.id: party.public_key for party in books.genesis.parties},
            rules={id_: security.terms.rules for id_, security in books.securities.items()},
            suspended_deals_settle=books.genesis.policies.suspended_settlement == "settle",
            currencies=books.genesis.currencies,
            units={id_: unit_of(security.terms) for id_, security in books.securities.items()},
            decimals=dict(token_decimals(books.genesis)),
            liquidity=dict(self.liquidity.peaks),
            credit=self._credit_days(requests.end_us, is_idle),
            lent=dict(self.credit.lent),
            moves=[*self._requested.moves, *self.register.contracts.legs_without_row],
            opening=self._opening,
            closing=books.balances,
        )

    def _declared_rows(
        self, rows: Sequence[Movement], requests: Mapping[Digest, RequestRow], daily: DailyPayments
    ) -> Iterator[Movement]:
        """Yield the declared payments among ``rows``, linked to the ``requests`` that declared them
        and to the steps that were to pay them."""
        for row in rows:
            if row.is_declared:
                # A payment that an earlier chain declared has no request in this one.
                request = self.register.declarations.get((row.series, row.reference), b"")
                yield daily.planned(replace(row, opened_by=request), requests.get(request))

    def with_missed_declarations(
        self, table: SettlementTable, rows: Iterable[Movement], requests: Requests, *, is_idle: bool
    ) -> SettlementTable:
        """Return ``table`` with ``rows``, the payments that another run declared in steps that this
        one missed. Each has that step as its origin, and is judged like any unpaid one."""
        deadlines = self._deadlines(requests, is_idle)._replace(clock=table.clock)
        daily = DailyPayments(table.steps, table.clock)
        missed = (daily.planned(row, row.plan.origin) for row in rows)
        judged = map(deadlines.judge, map(self.register.blocking.with_refusal_cause, missed))
        return replace(table, rows=[*table.rows, *judged])

    def _missed_calls(
        self, steps: Sequence[RequestRow], intentions: Intentions, deadlines: Deadlines
    ) -> Iterator[MissedCall]:
        blocking = self.register.blocking
        for row in blank_rows_of_calls(steps, intentions):
            assert row.plan.origin is not None
            obstacles = blocking.call_obstacles.get(row.plan.origin.digest, {})
            yield MissedCall(deadlines.judge(blocking.with_refusal_cause(row)), obstacles)

    def _credit_days(self, now_us: int, is_idle: bool) -> Sequence[CreditDay]:
        end_us = self._scenario.duration
        is_over = self._openings is not None and (is_idle or now_us >= end_us)
        # A run that ends at midnight doesn't begin another day.
        return self.credit.days(min(now_us, end_us - 1), is_over=is_over)

    def _deadlines(self, requests: Requests, is_idle: bool) -> Deadlines:
        """Build the ``Deadlines`` that judge the rows now.

        An unpaid row's delay counts up to ``end_us``, and rows that are due by ``until_us`` count
        as unpaid. For an idle run, both lie in the future, since nothing more would have been paid.
        """
        books, scenario, now_us = self._books, self._scenario, requests.end_us
        first, has_plan = books.genesis.first_business_day, self._openings is not None
        starts = starts_of(self._openings or (), self.register.opened, first, books.closed)
        clock = BusinessClock(
            starts,
            scenario.calendar.day,
            timed=has_plan,
            hours=self._hours,
            real_weeks=self._weeks,
            extension_us=scenario.calendar.extension or 0,
        )
        end_us, until_us = max(now_us, requests.service.length_us), now_us
        day_end_us = 0
        if is_idle and has_plan:
            until_us, day_end_us = max(now_us, scenario.duration), clock.end_of_day_at(now_us)
            if not ends_with_duration(scenario):  # The duration is only a cap; finish the day.
                until_us = max(until_us, day_end_us)
            end_us = end_us if clock.hours else max(end_us, min(scenario.duration, day_end_us))
        return Deadlines(
            clock,
            self.real_calendar(),
            books.closed,
            end_us,
            until_us,
            self.normal_wait,
            scenario.duration,
            is_cut=ends_before_plan(scenario),
            first_fault_us=min((fault.from_us for fault in requests.history.faults), default=None),
            queueing=lambda: requests.queueing,
            foresees_us=day_end_us,
        )

    def real_calendar(self) -> RealCalendar | None:
        """The wall-clock calendar of a deployment; None in a simulation, or before it applies."""
        day = self._books.today or self._books.genesis.first_business_day
        return self.calendar if self.calendar and day >= self.calendar.since else None

    def _accepted_rows(
        self, now_us: int, deadlines: Deadlines, ended: Sequence[Movement] | None = None
    ) -> list[Movement]:
        """The rows for every movement that the ledger has accepted or that is owed under it."""
        today = deadlines.clock.today(now_us)
        if deadlines.real:
            today = max(today or date.min, deadlines.real.moment(now_us).date())
        if ended is not None:
            return self.register.rows(today, ended)
        return [*self.register.rows(today), *self._requested.settled]

    def reconcile(self, table: SettlementTable, at_us: int) -> None:
        """Let the check ``settlements`` compare a table just read with the chain's balances."""
        for check in self._checks:
            if isinstance(check, Reconciliation):
                check.compare(table.moved(), at_us, self._checks)

    def of_later_calls(self, table: SettlementTable, requests: Requests) -> SettlementTable:
        """Return a table of what contracts have moved by now in the calls that were still open when
        ``table`` was read. Its rows are not judged."""
        calls = {}
        for step in table.steps:
            later = requests.later.get((step.client, step.ticket))
            if later and later.succeeded:
                calls[later.digest] = step
        moved = (row for row in self.register.ended if row.is_of_contract and row.kind != "debt")
        rows = [linked(row, calls[row.opened_by]) for row in moved if row.opened_by in calls]
        return replace(table, rows=rows)

    def with_later_ends(
        self, table: SettlementTable, requests: Requests, *, is_idle: bool
    ) -> Iterator[Movement]:
        """Yield the rows of ``table``, updating those that were open with their present outcome.

        A run goes on after its measured time until open requests are answered, and a payment that
        settles then may still meet its value date.
        """
        deadlines = self._deadlines(requests, is_idle)
        accepted = self._accepted_rows(requests.end_us, deadlines)
        known = {row.opened_by: row for row in accepted if row.kind != "debt"}
        for row in table.rows:
            # The step that opens a debt, or declares a payment, doesn't pay it.
            step = None if row.kind == "debt" or row.is_declared else row.plan.origin
            if row.ending or not step or row.outcome == "unsold":
                yield row
                continue
            step = requests.later.get((step.client, step.ticket), step)
            if (latest := step.digest and known.get(step.digest)) and latest.ending:
                limit_us = row.due.overtime.limit_us if row.due.overtime else row.due.at_us
                due = replace(row.due, at_us=limit_us if row.is_owed else None)
                yield deadlines.judge(
                    replace(row, ending=replace(latest.ending, day=None), due=due)
                )
            elif row.is_of_contract and step.succeeded:
                continue  # The call moved nothing after all.
            else:
                yield deadlines.judge(replace(row, ending=refusal_of(step)))
