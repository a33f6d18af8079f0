"""Flattens a run's measurements into table rows, for ``chain.sqlite``, the exports and the API.

Rows are plain tuples, so the order of their values must match the columns of their table; starred
tuples only group related columns. A *batch* here is not a block of requests, but one ``Movement``
of value, which may concern many accounts, as a coupon payment does.

A column that ends in ``_at`` is filled by a ``Stamp``. It has the local date and time in a
deployment or a run with 24-hour days, the business date if days are shortened, and is empty
otherwise.
"""

from collections.abc import Callable, Iterable, Iterator
from functools import lru_cache
from typing import Final

from chainsim.results.figures.harm.total_harm import waited_us
from chainsim.results.figures.money.cash_bounds import Bounds, liquidity_bounds
from chainsim.results.figures.money.totals import liquidity_usage
from chainsim.results.figures.money.value_date import cut_off_outcome
from chainsim.results.tables.run_tables import Tables
from chainsim.results.tables.settlements.movement import Leg, Movement
from chainsim.results.tables.settlements.rows.requested import PAYMENTS
from chainsim.results.tables.settlements.table import SettlementTable
from chainsim.results.values.changes import Cause
from chainsim.results.values.money.obligations import Comparison, business_minutes, net_of_tax
from chainsim.results.values.service.periods import Service
from chainsim.results.wording.changes import cause
from chainsim.support.text.moments import Clock
from nodes.ledger.transactions import Money
from scenarios.plan.order import body_of
from scenarios.values.client_ids import party_of
from scenarios.workload import Submission

Row = tuple[object, ...]
Stamp = Callable[[int | None], str | None]
"""Formats a virtual time in microseconds as a date, or a date and time."""

_NO_DELIVERY: Final = Leg("", "", "", 0)
_SAME: Final = Comparison()


def request_rows(tables: Tables, stamp: Stamp) -> Iterator[Row]:
    """Yields a table row for each request by due time, then for those planned after the end."""
    requests = tables.requests
    parts = {
        (row.client, row.ticket): durations_us
        for client_rows in requests.by_client().values()
        for row, durations_us in requests.parts(client_rows)
    }
    clock = tables.settlements.clock
    # With opening hours, a payment's request also gets columns on whether it met the cut-off.
    # A call of a contract may have several rows, of which the first counts.
    payments = {
        (batch.plan.origin.client, batch.plan.origin.ticket): batch
        for batch in (reversed(tables.settlements.rows) if clock.hours else ())
        if batch.plan.origin and batch.due.requested_us is not None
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
            *(*_payment_columns(plan), stamp(close_us), outcome, stamp(settled_us), row.start_us),
        )
    for row in requests.planned:
        if row.plan and requests.outcome(row) == "not-due":
            head = row.client, row.plan.party, None, None, row.type, row.plan.path.rstrip(".")
            # A request that was never due has no values for the remaining 24 columns.
            yield (*head, "not-due", "", "", row.plan.at_us, *[None] * 24)


def _payment_columns(plan: Submission | None) -> Row:
    """The receiving account, the amount and the asset of a planned payment."""
    body = body_of(plan) if plan and plan.type in PAYMENTS and not plan.is_move else None
    if isinstance(money := getattr(body, "amount", None), Money):
        return getattr(body, "target", None), money.amount, money.asset
    return None, None, None


def service_rows(service: Service, stamp: Stamp) -> Iterator[Row]:
    """Yields a table row for each period of service or outage."""
    for period in service.periods:
        stamps = stamp(period.from_us), stamp(period.until_us)
        yield period.state, period.from_us, period.until_us, period.length_us, period.cause, *stamps


def settlement_rows(table: SettlementTable, stamp: Stamp) -> Iterator[Row]:
    """Yields a table row for each movement of value, with one for each holder of a payment."""
    stamp = lru_cache(maxsize=64)(stamp)  # consecutive rows often have the same times
    for batch in table.rows:
        head = batch.kind, batch.series, batch.reference
        step = batch.plan.origin and batch.plan.origin.plan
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
                *_baseline_columns(batch.comparisons.get(account), batch.cause),
                *(int(batch.is_urgent), waited_us(table, batch)),
            )


def _baseline_columns(other: Comparison | None, own_cause: Cause | None) -> Row:
    """The columns that compare a settlement with the same one in the run without faults."""
    other = other or _SAME
    root = other.cause or own_cause
    return other.effect, root and cause(root), other.outcome, other.value, other.settled_us


def liquidity_rows(table: SettlementTable, clock: Clock) -> Iterator[Row]:
    """Yields a table row for each day, party and currency with an actual or planned net debit."""
    bounds = liquidity_bounds(table, clock.business_date)
    # A deployment has no plan, so its bounds are unknown.
    default = Bounds() if table.clock.timed else (None, None)
    for need in liquidity_usage(table, bounds):
        head = need.date and need.date.isoformat(), need.party, need.currency
        party_bounds = bounds.get((need.date, need.party, need.currency), default)
        yield *head, need.used, need.baseline_used, *party_bounds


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
            quantity = batch.goods.quantities.get(account, 0)
            tax = batch.payout.taxes.get(account, 0)
            legs = (amount, batch.currency, quantity)
            yield (
                *head,
                *batch.sides(account),
                *legs,
                *tail,
                tax,
                net_of_tax(amount, tax),
                batch.goods.unit,
            )
