"""Builds the table of settlements from the chain and the plan."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator, Mapping, Sequence
from typing import Final

import msgspec
from msgspec.structs import replace

from chainsim.checks import CheckSuite
from chainsim.checks.money.settlements import Reconciliation
from chainsim.results.money.clock import BusinessClock
from chainsim.results.money.deadlines import Deadlines
from chainsim.results.money.ending import Ending
from chainsim.results.money.liquidity import LiquidityMeter, Peaks
from chainsim.results.money.movement import Movement
from chainsim.results.money.rows.attempts import Attempts
from chainsim.results.money.rows.intentions import Intentions, refusal_of
from chainsim.results.money.rows.planned import Trades, linked, missing_rows
from chainsim.results.money.rows.register import Register
from chainsim.results.money.rows.requested import Requested
from chainsim.results.money.rows.sales import Sales
from chainsim.results.money.summary.obligations import Obligations
from chainsim.results.money.summary.subjects import summarise
from chainsim.results.money.summary.values import Impact
from chainsim.results.requests import Requests
from chainsim.text.amounts import tokens_of, unit_of
from chainsim.text.moments import clock_of
from consensus.lazy import lazy
from nodes.ledger.records import Account
from scenarios.schema import Scenario


class SettlementTable(msgspec.Struct, frozen=True, kw_only=True, dict=True):
    """The rows of one run, with what is needed to read them."""

    rows: Sequence[Movement] = ()
    clock: BusinessClock = BusinessClock({}, 0)
    late_us: int = 0
    """The longest wait that is normal; a row that waits longer is delayed."""
    accounts: Mapping[str, Account] = {}
    currencies: Sequence[str] = ()
    units: Mapping[str, str] = {}
    """For each series: the currency of its face value, or fine ounces."""
    decimals: Mapping[str, int] = {}
    liquidity: Peaks = {}
    baseline_liquidity: Peaks | None = None
    """The liquidity of the run without faults; None unless the table is joined with that run's."""
    impacts: tuple[Impact, ...] = ()
    """What the faults cost; empty unless the run without faults is known."""

    def owner(self, account: str) -> str:
        """The party that owns an account; the account itself if the ledger doesn't have it."""
        return self.accounts[account].owner if account in self.accounts else account

    @lazy
    def obligations(self) -> list[Movement]:
        """The rows that were owed. An unsold auction counts as failed, and a row that only the plan
        has counts once it is overdue."""
        unsold = Ending("unsold")
        return [
            replace(row, outcome="failed", ending=unsold) if row.outcome == "unsold" else row
            for row in self.rows
            if row.is_owed and (row.is_binding or row.outcome != "open")
        ]

    @lazy
    def owed(self) -> Obligations:
        """The summary of the obligations."""
        return summarise(self.obligations, self.clock.day_us, self.decimals)

    def moved(self) -> dict[tuple[str, str], int]:
        """The net amounts that the settled rows moved, by (account, asset)."""
        net = defaultdict[tuple[str, str], int](int)
        for row in self.rows:
            for account in row.amounts if row.settled_us is not None else ():
                for source, target, asset, amount in row.legs(account):
                    net[source, asset] -= amount
                    net[target, asset] += amount
        return {key: amount for key, amount in net.items() if key[0]}


class SettlementLog:
    """Follows the audited chain of one run, and builds its table at any time."""

    def __init__(self, scenario: Scenario, suite: CheckSuite, register: Register) -> None:
        assert suite.audit is not None, "a run has a genesis"
        books, self._checks = suite.audit.books, suite.checks
        self._books: Final = books
        self._scenario: Final = scenario
        self._register: Final = register
        self._requested: Final = Requested(books)
        is_planned = register.clock().timed
        day_at = clock_of(scenario).business_date if is_planned else lambda _at_us: books.today
        self._liquidity: Final = LiquidityMeter(books, day_at)
        suite.audit.followers.extend((self._requested.on_receipt, self._liquidity.on_receipt))

    def read(self, requests: Requests, deadlines: Deadlines) -> SettlementTable:
        """The table at the end of ``requests``, which must be the present time."""
        books, steps, clock = self._books, requests.planned, deadlines.clock
        intentions = Intentions(requests, self._scenario)
        sales = Sales(steps, books, intentions)
        unplanned = (request for request in requests.rows if request.plan is None)
        origins = {request.digest: request for request in (*unplanned, *steps) if request.digest}
        accepted = self._accepted(requests.end_us)
        known = {row.opened_by for row in accepted if row.opened_by}
        others = [step for step in steps if step.digest not in known]
        rows = [
            *(linked(row, origins.pop(row.opened_by, None)) for row in accepted),
            *missing_rows(others, books, intentions),
            *sales.unallotted(clock),
            *sales.bids(others),
            *sales.orders(accepted),
        ]
        for digest, row in self._requested.refused.items():
            origin = origins.get(digest)
            # In a run with a plan, only an attacker sends requests that have no origin.
            if digest not in known and (origin.plan is None if origin else not clock.timed):
                rows.append(linked(row, origin))
        trades, attempts = Trades(rows, steps, intentions), Attempts(steps, requests.rows)
        return SettlementTable(
            rows=[deadlines.judge(attempts.planned(trades.followed(row))) for row in rows],
            clock=clock,
            late_us=deadlines.late_us,
            accounts=books.accounts,
            currencies=books.genesis.currencies,
            units={id_: unit_of(security.terms) for id_, security in books.securities.items()},
            decimals=dict(tokens_of(books.genesis)),
            liquidity=dict(self._liquidity.peaks),
        )

    def _accepted(self, now_us: int) -> list[Movement]:
        """The rows of all that the ledger has accepted or owes."""
        return [*self._register.rows(now_us), *self._requested.settled]

    def reconcile(self, table: SettlementTable, at_us: int) -> None:
        """Let the check ``settlements`` compare a table just read with the chain's balances."""
        for check in self._checks:
            if isinstance(check, Reconciliation):
                check.compare(table.moved(), at_us, self._checks)

    def with_later_ends(
        self, table: SettlementTable, requests: Requests, deadlines: Deadlines
    ) -> Iterator[Movement]:
        """Yield the rows of a table, with the outcomes that payments and trades have got since."""
        known = {row.opened_by: row for row in self._accepted(requests.end_us) if row.opened_by}
        for row in table.rows:
            if row.ending or not (step := row.plan.origin) or row.outcome == "unsold":
                yield row
                continue
            step = requests.later.get((step.client, step.ticket), step)
            if (now := known.get(step.digest)) and now.ending:
                due = row.due if row.is_owed else replace(row.due, at_us=None)
                yield deadlines.judge(replace(row, ending=replace(now.ending, day=None), due=due))
            else:
                yield deadlines.judge(replace(row, ending=refusal_of(step)))
