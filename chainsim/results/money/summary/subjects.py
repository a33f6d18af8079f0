"""Condenses obligations, or all settlements, to totals and the worst rows."""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Iterable, Iterator, Sequence
from datetime import date
from heapq import nsmallest
from itertools import chain, islice, zip_longest
from typing import Final

from chainsim.results.money.movement import Movement
from chainsim.results.money.summary.obligations import (
    BREACHES,
    FAILURES,
    OUTCOMES,
    Delayed,
    Limit,
    Obligation,
    Obligations,
    Outcome,
    Total,
    business_minutes,
    net_of,
)
from nodes.ledger import details
from scenarios.units import NO_DECIMALS, Decimals

MAX_TOTALS: Final = 50
MAX_WORST: Final = 20
"""The number of worst obligations listed for each outcome, such as unpaid or late."""


def summarise(
    batches: Sequence[Movement],
    day_us: int,
    decimals: Decimals = NO_DECIMALS,
    *,
    by_value: bool = False,
) -> Obligations:
    """Summarise rows as totals and a limited number of worst rows, in linear time. The worst rows
    have the longest delay or, with ``by_value``, the largest value."""
    worst = _largest if by_value else _latest
    counts = Counter[Outcome]()
    groups: dict[tuple[str, ...], list[Movement]] = {}
    for batch in batches:
        counts[batch.outcome] += len(batch.amounts)
        key = (batch.kind, batch.series, _shared_reference(batch), batch.currency, batch.outcome)
        groups.setdefault(key, []).append(batch)
    totals = [_total(group, day_us) for group in groups.values()]
    totals.sort(key=lambda total: total.due_date or date.max)
    if by_value:
        totals.sort(key=lambda it: -(it.amount or it.quantity))
    totals.sort(key=lambda it: OUTCOMES.index(it.outcome))
    kept = totals if len(totals) <= MAX_TOTALS else sorted(totals, key=_is_routine)[:MAX_TOTALS]
    return Obligations(
        counts={outcome: counts[outcome] for outcome in OUTCOMES if counts[outcome]},
        totals=tuple(kept),
        totals_left_out=len(totals[MAX_TOTALS:]),
        worst=tuple(
            row
            for outcome in BREACHES
            for row in worst([it for it in batches if it.outcome == outcome], day_us)
        ),
        longest_delays=tuple(worst([it for it in batches if it.is_delayed], day_us)),
        day_us=day_us,
        delayed=sum(total.delayed.count for total in totals if total.delayed),
        decimals=dict(decimals),
        never_binding=sum(not it.is_binding and it.outcome in FAILURES for it in batches),
    )


def late_coupon_days(batches: Iterable[Movement], day_us: int) -> int:
    """Sum, over all coupons, the longest delay to any holder, in business days rounded up."""
    longest_us = Counter[tuple[str, str]]()
    for batch in batches:
        if batch.kind == "coupon":
            key = (batch.series, batch.reference)
            business_us = batch.lateness.business_us
            longest_us[key] = max(longest_us[key], business_us, batch.outcome in BREACHES)
    return sum(-(-us // day_us) for us in longest_us.values())


def _largest(batches: Sequence[Movement], day_us: int) -> Iterator[Obligation]:
    """The rows of the largest value, taking those of each asset in turn."""
    ranks: dict[str, list[tuple[int, int, str]]] = defaultdict(list)
    for place, batch in enumerate(batches):
        ranks[batch.asset] += ((-(batch.value(it) or 0), place, it) for it in batch.amounts)
    turns = zip_longest(*(nsmallest(MAX_WORST, it) for it in ranks.values()))
    for _, place, account in islice(filter(None, chain.from_iterable(turns)), MAX_WORST):
        yield _row(batches[place], account, day_us)


def _latest(batches: Sequence[Movement], day_us: int) -> Iterator[Obligation]:
    """The obligations that have the longest delay, then the largest amount."""
    ranks = (
        (
            -(batch.delay_us or 0) if batch.is_delayed else -batch.lateness.us,
            -(amount or 0),
            place,
            account,
        )
        for place, batch in enumerate(batches)
        for account, amount in batch.amounts.items()
    )
    for *_, place, account in nsmallest(MAX_WORST, ranks):
        yield _row(batches[place], account, day_us)


def _is_routine(total: Total) -> bool:
    return total.outcome not in (*BREACHES, "open") and not total.delayed


def _shared_reference(batch: Movement) -> str:
    return "" if batch.kind in ("trade", "payment", "claim") else batch.reference


def _total(group: Sequence[Movement], day_us: int) -> Total:
    first = group[0]
    count, amount = _sum(group)
    tax = sum(sum(batch.payout.taxes.values()) for batch in group)
    return Total(
        kind=first.kind,
        series=first.series,
        reference=_shared_reference(first),
        outcome=first.outcome,
        count=count,
        amount=amount,
        currency=first.currency,
        due_date=min((batch.due.date for batch in group if batch.due.date), default=None),
        last_due_date=max((batch.due.date for batch in group if batch.due.date), default=None),
        late_minutes=business_minutes(max(batch.lateness.us for batch in group), day_us),
        delayed=_delayed([batch for batch in group if batch.is_delayed]),
        tax=tax,
        net=net_of(amount, tax),
        quantity=sum(sum(batch.goods.quantities.values()) for batch in group),
        unit=first.goods.unit,
    )


def _sum(group: Sequence[Movement]) -> tuple[int, int | None]:
    """The number of obligations, and their amount if it is known."""
    amounts = [amount for batch in group for amount in batch.amounts.values()]
    return len(amounts), None if None in amounts else sum(filter(None, amounts))


def _delayed(group: Sequence[Movement]) -> Delayed | None:
    if not group:
        return None
    count, amount = _sum(group)
    planned, ended = [it.plan.at_us or 0 for it in group], [it.ended_us or 0 for it in group]
    return Delayed(
        count=count,
        amount=amount,
        planned_us=(min(planned), max(planned)),
        ended_us=(min(ended), max(ended)),
        longest_us=max(batch.delay_us or 0 for batch in group),
    )


def _row(batch: Movement, account: str, day_us: int) -> Obligation:
    debtor, creditor = batch.sides(account)
    tax = batch.payout.taxes.get(account, 0)
    return Obligation(
        kind=batch.kind,
        series=batch.series,
        reference=batch.reference,
        debtor=debtor,
        creditor=creditor,
        amount=batch.amounts[account],
        currency=batch.currency,
        quantity=batch.goods.quantities.get(account, 0),
        due_date=batch.due.date,
        due_us=batch.due.at_us,
        outcome=batch.outcome,
        ended_us=batch.ended_us,
        late_us=batch.lateness.us,
        late_minutes=business_minutes(batch.lateness.us, day_us),
        reason=batch.reason,
        limit=_limit(batch),
        planned_us=batch.plan.at_us,
        delay_us=batch.delay_us,
        tax=tax,
        net=net_of(batch.amounts[account], tax),
        unit=batch.goods.unit,
        baseline=batch.comparisons.get(account),
    )


def _limit(batch: Movement) -> Limit | None:
    """The limit on issuance at which the ledger refused a batch, if it did."""
    limits: dict[details.Template, Limit] = {
        details.ISSUANCE_CAP: "programme",
        details.SUPPLY_LIMIT: "series",
        details.MINTER_LIMIT: "minter",
    }
    refused = batch.plan.origin if batch.ending else batch.plan.attempt
    parsed = details.parse(refused.detail) if refused and batch.reason else None
    return limits.get(parsed[0]) if parsed else None
