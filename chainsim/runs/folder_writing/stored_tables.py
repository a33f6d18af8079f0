"""The rows of a run's tables, as ``chain.sqlite`` stores them and the exports and Python give them.

A column that ends in ``_at`` has the local date and time in a deployment or a run with real
days, the business date in one with compressed days, and is empty otherwise.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator
from functools import lru_cache
from typing import Final

from chainsim.results.figures.harm.total_harm import waited_us
from chainsim.results.figures.money.cash_bounds import Bounds, liquidity_bounds
from chainsim.results.figures.money.totals import usage
from chainsim.results.figures.money.value_date import cut_off_outcome
from chainsim.results.tables.run_tables import Tables
from chainsim.results.tables.settlements.movement import Leg, Movement
from chainsim.results.tables.settlements.rows.requested import PAYMENTS
from chainsim.results.tables.settlements.table import SettlementTable
from chainsim.results.values.changes import Cause
from chainsim.results.values.money.obligations import Comparison, business_minutes, net_of
from chainsim.results.values.service.periods import Service
from chainsim.results.wording.changes import cause
from chainsim.support.text.moments import Clock
from nodes.ledger.transactions import Money
from scenarios.plan.order import body_of
from scenarios.values.client_ids import party_of
from scenarios.workload import Submission

Row = tuple[object, ...]
Stamp = Callable[[int | None], str | None]

_NO_DELIVERY: Final = Leg("", "", "", 0)
_SAME: Final = Comparison()


def request_rows(tables: Tables, stamp: Stamp) -> Iterator[Row]:
    """Yields a table row for each request by due time, then for those planned after the end."""
    requests = tables.requests
    parts = {
        (row.client, row.ticket): found
        for own in requests.by_client().values()
        for row, found in requests.parts(own)
    }
    clock = tables.settlements.clock
    payments = {
        (it.plan.origin.client, it.plan.origin.ticket): it
        for it in (tables.settlements.rows if clock.hours else ())
        if it.plan.origin and it.due.requested_us is not None
    }
    for row in requests.rows:
        plan, (held_us, *later_us) = row.plan, parts[row.client, row.ticket]
        party = plan.party if plan else party_of(row.client)
        ticket = None if row.offered_us is None else row.ticket
        close_us = outcome = settled_us = None
        if (batch := payments.get((row.client, row.ticket))) and (
            outcome := cut_off_outcome(batch)
        ):
            close_us = batch.due.at_us if batch.due.overtime else clock.cut_off(row.due_us)
            settled_us = batch.settled_us
        yield (
            *(row.client, party, ticket, row.number or None, row.type),
            *(
                plan and plan.path.rstrip("."),
                requests.outcome(row),
                row.code or row.reason,
                row.digest.hex(),
            ),
            *(plan and plan.at_us, row.due_us, row.sent_us, row.executed_us, row.final_us),
            *(requests.wait_us(row), *later_us),
            *(requests.outage_us(row), requests.uncounted_us(row), requests.finality_us(row)),
            *(stamp(row.due_us), stamp(row.final_us), held_us),
            *(*_payment(plan), stamp(close_us), outcome, stamp(settled_us), row.start_us),
        )
    for row in requests.planned:
        if row.plan and requests.outcome(row) == "not-due":
            head = row.client, row.plan.party, None, None, row.type, row.plan.path.rstrip(".")
            yield (*head, "not-due", "", "", row.plan.at_us, *[None] * 24)


def _payment(plan: Submission | None) -> Row:
    """The receiving account, the amount and the asset of a planned payment."""
    body = body_of(plan) if plan and plan.type in PAYMENTS and not plan.is_move else None
    if isinstance(money := getattr(body, "amount", None), Money):
        return getattr(body, "target", None), money.amount, money.asset
    return None, None, None


def service_rows(service: Service, stamp: Stamp) -> Iterator[Row]:
    """Yields a table row for each period of service or outage."""
    for it in service.periods:
        stamps = stamp(it.from_us), stamp(it.until_us)
        yield it.state, it.from_us, it.until_us, it.length_us, it.cause, *stamps


def settlement_rows(table: SettlementTable, stamp: Stamp) -> Iterator[Row]:
    """Yields a table row for each movement of value, with one for each holder of a payment."""
    stamp = lru_cache(maxsize=64)(stamp)  # neighbours share their due time, and often their block
    for batch in table.rows:
        head, step = (
            (batch.kind, batch.series, batch.reference),
            batch.plan.origin and batch.plan.origin.plan,
        )
        times = batch.plan.at_us, batch.due.at_us, batch.settled_us
        result = (
            batch.outcome,
            batch.reason,
            *times,
            batch.lateness.us,
            batch.delay_us,
            *map(stamp, times),
        )
        source = step.path.rstrip(".") if step else batch.plan.source
        for account, amount in batch.amounts.items():
            payer, payee = batch.accounts(account)
            tax, leg = batch.payout.taxes.get(account, 0), batch.delivery(account) or _NO_DELIVERY
            yield (
                *head,
                *(*map(table.owner, batch.sides(account)), payer, payee, amount, batch.currency),
                *(*leg, tax, batch.payout.tax_account if tax else "", *result, source),
                *_comparison(batch.comparisons.get(account), batch.cause),
                *(int(batch.is_urgent), waited_us(table, batch)),
            )


def _comparison(other: Comparison | None, own_cause: Cause | None) -> Row:
    other = other or _SAME
    root = other.cause or own_cause
    return other.effect, root and cause(root), other.outcome, other.value, other.settled_us


def liquidity_rows(table: SettlementTable, clock: Clock) -> Iterator[Row]:
    """Yields a table row for each day, party and currency with an actual or planned net debit."""
    bounds = liquidity_bounds(table, clock.business_date)
    # A deployment has no plan, so its bounds are unknown.
    default = Bounds() if table.clock.timed else (None, None)
    for need in usage(table, bounds):
        head = need.date and need.date.isoformat(), need.party, need.currency
        own = bounds.get((need.date, need.party, need.currency), default)
        yield *head, need.used, need.baseline_used, *own


def credit_rows(table: SettlementTable) -> Iterator[Row]:
    """Yields a table row for each day, bank and currency with credit."""
    for day in table.credit:
        head = day.date and day.date.isoformat(), day.party, day.currency
        yield *head, day.line, day.peak_use, day.overnight


def obligation_rows(batches: Iterable[Movement], day_us: int, stamp: Stamp) -> Iterator[Row]:
    """Yields a table row for each amount that one account owed another."""
    for batch in batches:
        hours = round(business_minutes(batch.lateness.us, day_us) / 60, 2)
        due = (batch.due.date and batch.due.date.isoformat(), batch.due.at_us)
        end = (batch.outcome, batch.ended_us, batch.lateness.us, hours, batch.reason)
        stamps = stamp(batch.plan.at_us), stamp(batch.ended_us)
        head = (batch.kind, batch.series, batch.reference)
        tail = (*due, *end, batch.plan.at_us, batch.delay_us, *stamps)
        for account, amount in batch.amounts.items():
            quantity, tax = (
                batch.goods.quantities.get(account, 0),
                batch.payout.taxes.get(account, 0),
            )
            legs = (amount, batch.currency, quantity)
            yield (
                *head,
                *batch.sides(account),
                *legs,
                *tail,
                tax,
                net_of(amount, tax),
                batch.goods.unit,
            )
