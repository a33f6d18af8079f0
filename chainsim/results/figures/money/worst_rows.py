"""Condenses rows of the settlement table to totals and a short list of the worst rows.

The summary uses this for all settlements, and separately for *obligations*, the payments that are
owed, such as coupons. A row (``Movement``) has one amount per account: a coupon has one for each
holder. ``day_us`` is the length of a business day in simulated time.
"""

from collections import Counter, defaultdict
from collections.abc import Iterable, Iterator, Sequence
from datetime import date
from heapq import nsmallest
from itertools import chain, islice, zip_longest
from typing import Final, get_args

from msgspec import UNSET, UnsetType

from chainsim.results.tables.settlements.movement import Movement
from chainsim.results.values.money.obligations import (
    BREACHES,
    FAILURES,
    OUTCOMES,
    Deadline,
    Delayed,
    Limit,
    Obligation,
    Obligations,
    Outcome,
    Timing,
    Total,
    business_minutes,
    net_of_tax,
)
from nodes.ledger.outcomes.refusals import decode_refusal
from nodes.ledger.values import details
from nodes.ledger.values.codes import E_CAP
from scenarios.values.money import NO_DECIMALS, Decimals

MAX_TOTALS: Final = 50
MAX_WORST: Final = 20
"""The number of worst obligations listed for each outcome, such as unpaid or late."""


def summarise(
    rows: Sequence[Movement],
    day_us: int,
    decimals: Decimals = NO_DECIMALS,
    *,
    by_value: bool = False,
) -> Obligations:
    """Summarise rows as totals and a limited number of worst rows, in linear time. The worst rows
    have the longest delay or, with ``by_value``, the largest value."""
    counts = Counter[Outcome]()
    groups: dict[tuple[str, ...], list[Movement]] = {}
    for row in rows:
        counts[row.outcome] += len(row.amounts)
        key = (row.kind, row.series, _shared_reference(row), row.currency, row.outcome)
        groups.setdefault(key, []).append(row)
    totals = [_total(group, day_us) for group in groups.values()]
    totals.sort(key=lambda total: total.due_date or date.max)
    if by_value:
        totals.sort(key=lambda total: -(total.amount or total.quantity))
    totals.sort(key=lambda total: OUTCOMES.index(total.outcome))
    # If there are too many totals, leave out the routine ones first.
    kept = totals if len(totals) <= MAX_TOTALS else sorted(totals, key=_is_routine)[:MAX_TOTALS]
    return Obligations(
        counts={outcome: counts[outcome] for outcome in OUTCOMES if counts[outcome]},
        totals=tuple(kept),
        totals_left_out=len(totals[MAX_TOTALS:]),
        worst=tuple(
            listed
            for outcome in BREACHES
            for listed in _worst([row for row in rows if row.outcome == outcome], day_us, by_value)
        ),
        longest_delays=tuple(_worst([row for row in rows if row.is_delayed], day_us, by_value)),
        day_us=day_us,
        delayed=sum(total.delayed.count for total in totals if total.delayed),
        decimals=dict(decimals),
        never_binding=sum(not row.is_binding and row.outcome in FAILURES for row in rows),
        timing=_timing(rows),
    )


def _timing(rows: Sequence[Movement]) -> Timing | UnsetType:
    settled = [row for row in rows if row.outcome in ("on-time", "late")]
    if not settled:
        return UNSET
    kinds = {row.due.deadline for row in settled}
    undated = [row for row in settled if not row.due.deadline]
    delays_us = (row.delay_us for row in undated)
    return Timing(
        deadlines=tuple(kind for kind in get_args(Deadline) if kind in kinds),
        without_deadline=sum(len(row.amounts) for row in undated),
        longest_delay_us=max((us for us in delays_us if us is not None), default=None),
    )


def late_coupon_days(rows: Iterable[Movement], day_us: int) -> int:
    """Sum, over all coupons, the longest delay to any holder, in business days rounded up."""
    longest_us = Counter[tuple[str, str]]()
    for row in rows:
        if row.kind == "coupon":
            key = (row.series, row.reference)
            # The Boolean counts as 1 microsecond, so a late or failed coupon rounds up to a day.
            longest_us[key] = max(
                longest_us[key], row.lateness.business_us, row.outcome in BREACHES
            )
    return sum(-(-us // day_us) for us in longest_us.values())  # each rounded up


def interleaved[T](rankings: Iterable[Iterable[T]]) -> Iterator[T]:
    """Merge rankings whose values can't be compared: all first places, then all second ones."""
    return filter(None, chain.from_iterable(zip_longest(*rankings)))


def _worst(rows: Sequence[Movement], day_us: int, by_value: bool) -> Iterator[Obligation]:
    """Yields up to ``MAX_WORST`` obligations, by longest delay and then by largest amount. With
    ``by_value``, it yields the largest of each asset, then the second largest, and so on."""
    # Asset (or "") -> sort keys of (-wait, -value, index of the row, account).
    ranks: dict[str, list[tuple[int, int, int, str]]] = defaultdict(list)
    for place, row in enumerate(rows):
        if by_value:
            wait_us = 0
        elif row.is_delayed:
            wait_us = row.delay_us or 0
        else:
            wait_us = row.lateness.us
        value = row.value if by_value else row.amounts.get
        keys = ((-wait_us, -(value(account) or 0), place, account) for account in row.amounts)
        ranks[row.asset if by_value else ""] += nsmallest(MAX_WORST, keys)
    turns = interleaved(nsmallest(MAX_WORST, keys) for keys in ranks.values())
    for *_, place, account in islice(turns, MAX_WORST):
        yield _as_obligation(rows[place], account, day_us)


def _is_routine(total: Total) -> bool:
    return total.outcome not in (*BREACHES, "open") and not total.delayed


def _shared_reference(row: Movement) -> str:
    """The reference by which to group a row; "" for kinds in which each row has its own."""
    return "" if row.kind in ("trade", "payment", "claim", "transfer") else row.reference


def _total(group: Sequence[Movement], day_us: int) -> Total:
    first = group[0]
    count, amount = _sum(group)
    tax = sum(sum(row.payout.taxes.values()) for row in group)
    is_on_time = first.outcome == "on-time" and all(row.due.deadline for row in group)
    return Total(
        kind=first.kind,
        series=first.series,
        reference=_shared_reference(first),
        outcome=first.outcome,
        count=count,
        amount=amount,
        currency=first.currency,
        due_date=min((row.due.date for row in group if row.due.date), default=None),
        last_due_date=max((row.due.date for row in group if row.due.date), default=None),
        late_minutes=business_minutes(max(row.lateness.us for row in group), day_us),
        delayed=_delayed_total([row for row in group if row.is_delayed]),
        tax=tax,
        net=net_of_tax(amount, tax),
        quantity=_quantity(group),
        unit=first.goods.unit,
        met_deadlines=is_on_time or UNSET,
    )


def _sum(group: Sequence[Movement]) -> tuple[int, int | None]:
    """The number of obligations, and their amount if it is known."""
    amounts = [amount for row in group for amount in row.amounts.values()]
    return len(amounts), None if None in amounts else sum(filter(None, amounts))


def _quantity(group: Sequence[Movement]) -> int:
    return sum(sum(row.goods.quantities.values()) for row in group)


def _delayed_total(group: Sequence[Movement]) -> Delayed | None:
    if not group:
        return None
    count, amount = _sum(group)
    planned = [row.plan.start_us or 0 for row in group]
    ended = [row.ended_us or 0 for row in group]
    return Delayed(
        count=count,
        amount=amount,
        planned_us=(min(planned), max(planned)),
        ended_us=(min(ended), max(ended)),
        longest_us=max(row.delay_us or 0 for row in group),
        quantity=UNSET if group[0].currency else _quantity(group),
    )


def _as_obligation(row: Movement, account: str, day_us: int) -> Obligation:
    debtor, creditor = row.sides(account)
    tax = row.payout.taxes.get(account, 0)
    return Obligation(
        kind=row.kind,
        series=row.series,
        reference=row.reference,
        debtor=debtor,
        creditor=creditor,
        amount=row.amounts[account],
        currency=row.currency,
        quantity=row.goods.quantities.get(account, 0),
        due_date=row.due.date,
        due_us=row.due.at_us,
        outcome=row.outcome,
        ended_us=row.ended_us,
        late_us=row.lateness.us,
        late_minutes=business_minutes(row.lateness.us, day_us),
        reason=row.reason,
        limit=limit_of(row),
        planned_us=row.plan.start_us,
        delay_us=row.delay_us,
        tax=tax,
        net=net_of_tax(row.amounts[account], tax),
        unit=row.goods.unit,
        baseline=row.comparisons.get(account),
    )


def limit_of(row: Movement) -> Limit | None:
    """Names the cap that made the ledger refuse a row, such as the size of the queue, if any."""
    limits: dict[details.Template, Limit] = {
        details.ISSUANCE_CAP: "programme",
        details.SUPPLY_LIMIT: "series",
        details.MINTER_LIMIT: "minter",
    }
    refused = row.plan.origin if row.ending else row.plan.attempt
    if not (refused and row.reason):
        return None
    if refused.code == E_CAP and refused.type in ("PAYMENT_QUEUE", "DVP_MATCH"):
        return "queue"
    refusal = decode_refusal(refused.detail)
    return limits.get(refusal.template) if isinstance(refusal, details.Detail) else None
