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
from chainsim.results.money.liquidity import LiquidityMeter, Peaks
from chainsim.results.money.movement import Movement
from chainsim.results.money.rows.attempts import add_plan
from chainsim.results.money.rows.intentions import Intentions, refusal_of, void
from chainsim.results.money.rows.planned import NOT_AGREED, planned_rows
from chainsim.results.money.rows.register import Register
from chainsim.results.money.rows.requested import Requested
from chainsim.results.money.rows.sales import Sales
from chainsim.results.money.summary.values import Impact
from chainsim.results.requests import Requests
from chainsim.text.amounts import tokens_of, unit_of
from chainsim.text.moments import clock_of
from consensus.lazy import lazy
from consensus.types import Digest
from nodes.ledger.records import Account
from scenarios.schema import Scenario


class SettlementTable(msgspec.Struct, frozen=True, kw_only=True, dict=True):
    """The rows of one run, with what is needed to read them."""

    batches: Sequence[Movement] = ()
    clock: BusinessClock = BusinessClock({}, 0)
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
        found = self.accounts.get(account)
        return found.owner if found else account

    @lazy
    def obligations(self) -> list[Movement]:
        """The rows that were owed. An unsold auction counts as failed, and a row that only the plan
        has counts once it is overdue."""
        return [
            replace(it, outcome="failed", reason="unsold") if it.outcome == "unsold" else it
            for it in self.batches
            if it.is_owed and (it.is_binding or it.outcome != "open")
        ]

    def moved(self) -> dict[tuple[str, str], int]:
        """The net amounts that the settled rows moved, by (account, asset)."""
        net = defaultdict[tuple[str, str], int](int)
        for batch in self.batches:
            for account in batch.amounts if batch.settled_us is not None else ():
                for source, target, asset, amount in batch.legs(account):
                    net[source, asset] -= amount
                    net[target, asset] += amount
        return {key: amount for key, amount in net.items() if key[0]}


class SettlementLog:
    """Follows the audited chain of one run, and builds its table at any time."""

    def __init__(
        self, scenario: Scenario, suite: CheckSuite, register: Register, late_us: int
    ) -> None:
        """A row counts as delayed if it settles more than ``late_us`` after its planned time."""
        assert suite.audit is not None, "a run has a genesis"
        books, self._checks = suite.audit.books, suite.checks
        self._books: Final = books
        self._scenario: Final = scenario
        self._register: Final = register
        self._late_us: Final = late_us
        self._requested: Final = Requested(books)
        is_planned = register.clock().timed
        day_at = clock_of(scenario).business_date if is_planned else lambda _at_us: books.today
        self._liquidity: Final = LiquidityMeter(books, day_at)
        suite.audit.followers.extend((self._requested.on_receipt, self._liquidity.on_receipt))

    def read(self, requests: Requests, deadlines: Deadlines) -> SettlementTable:
        """The table at the end of ``requests``, which must be the present time."""
        books, steps, clock = self._books, requests.planned, deadlines.clock
        rows = [*self._register.rows(requests.end_us), *self._requested.settled]
        known = {it.opened_by: it for it in rows if it.opened_by}
        intentions = Intentions(requests, self._scenario)
        sales = Sales(steps, books, intentions)
        rows += [
            *planned_rows(steps, known, books, intentions),
            *sales.unallotted(clock),
            *sales.bids(known),
            *sales.orders(rows),
            *self._unplanned(requests, known, has_plan=clock.timed),
        ]
        for batch in rows:
            if batch.kind == "trade" and not batch.is_owed:
                void(batch, NOT_AGREED)
            deadlines.judge(batch)
        for batch in self._requested.settled if clock.timed else ():
            if batch.origin is None:
                batch.outcome = "unplanned"
        add_plan(rows, steps, clock, self._late_us)
        return SettlementTable(
            batches=rows,
            clock=clock,
            accounts=books.accounts,
            currencies=books.genesis.currencies,
            units={id_: unit_of(it.terms) for id_, it in books.securities.items()},
            decimals=dict(tokens_of(books.genesis)),
            liquidity=dict(self._liquidity.peaks),
        )

    def _unplanned(
        self, requests: Requests, known: Mapping[Digest, Movement], *, has_plan: bool
    ) -> Iterator[Movement]:
        """Link rows to the requests that no step plans, and yield the refusals among them. In a
        run with a plan, only an attacker sends requests that the table of requests lacks."""
        sent = {it.digest: it for it in requests.rows if it.plan is None}
        refused = {
            digest: replace(it)
            for digest, it in self._requested.refused.items()
            if digest not in known and (digest in sent or not has_plan)
        }
        for digest, request in sent.items():
            if batch := known.get(digest) or refused.get(digest):
                batch.origin = request
                if batch.requested_us is not None:
                    batch.requested_us = request.due_us
        yield from refused.values()

    def reconcile(self, table: SettlementTable, at_us: int) -> None:
        """Let the check ``settlements`` compare a table just read with the chain's balances."""
        for check in self._checks:
            if isinstance(check, Reconciliation):
                check.compare(table.moved(), at_us, self._checks)

    def with_later_ends(
        self, table: SettlementTable, requests: Requests, deadlines: Deadlines
    ) -> Iterator[Movement]:
        """Yield the rows of a table, with the outcomes that payments and trades have got since."""
        rows = (*self._register.rows(requests.end_us), *self._requested.settled)
        known = {it.opened_by: it for it in rows if it.opened_by}
        for batch in table.batches:
            if batch.outcome not in ("open", "unpaid") or not (step := batch.origin):
                yield batch
                continue
            step = requests.later.get((step.client, step.ticket), step)
            if (now := known.get(step.digest)) and now.ended_us is not None:
                due_us = batch.due_us if batch.is_owed else None
                ended = replace(
                    batch,
                    ended_us=now.ended_us,
                    reason=now.reason,
                    is_void=now.is_void,
                    due_us=due_us,
                )
            else:
                ended = replace(batch, reason=refusal_of(step))
            yield deadlines.judge(ended)
