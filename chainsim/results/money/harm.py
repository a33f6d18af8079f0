"""Finds the part of each late or failed row that is due to the faults, by comparing businesses.

A business is an auction or offer, a coupon or redemption, or else a single row. Its harm is what it
settles less, or less on time, than without faults, whichever rows make that up. A sale is measured
in face value, so that a worse price is no harm.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Hashable, Iterable, Sequence
from fractions import Fraction
from typing import Final, NamedTuple

from chainsim.results.money.movement import Movement
from chainsim.results.money.summary.obligations import FAILURES
from chainsim.results.money.summary.values import Breach

SALES: Final = ("auction", "allotment", "buy-back")
"""The kinds of row that make up an auction or offer."""
_BUSINESSES: Final = {
    **dict.fromkeys(SALES, "sale"),
    **{kind: kind for kind in ("coupon", "redemption", "refund")},
}
_EXPECTED: Final = ("planned-refusal", "never-agreed")
"""The endings that an expected refusal gives to a row that has failed."""


class Match(NamedTuple):
    """A row, and its twin in the run without faults."""

    row: Movement
    account: str
    twin: Movement | None


def harms(
    matches: Sequence[Match], unmatched: Iterable[tuple[Movement, str]]
) -> dict[int, Fraction]:
    """The faults' share in each late or failed row, by its position in ``matches``. The
    ``unmatched`` rows exist only without faults."""
    breaches = sorted(
        (breach, row.is_void, position)
        for position, (row, _, _) in enumerate(matches)
        if (breach := _breach(row))
    )
    hit = {business_of(matches[position].row, position) for *_, position in breaches}
    known, lacking = set[Hashable](), Counter[tuple[Hashable, Breach]]()

    def count(business: Hashable, row: Movement | None, account: str, sign: int) -> None:
        if row and business in hit:
            known.update([business] * (sign > 0))
            size = sign * _size(row, account)
            lacking[business, "failed"] += size * (row.outcome in ("on-time", "open", "late"))
            lacking[business, "late"] += size * (row.outcome in ("on-time", "open"))

    for row, account in unmatched:
        count(business_of(row, -1), row, account, 1)
    for position, (row, account, twin) in enumerate(matches):
        count(business := business_of(row, position), twin, account, 1)
        count(business, row, account, -1)
    shares = {}
    for breach, is_void, position in breaches:
        row, account, twin = matches[position]
        business = business_of(row, position)
        size = harm = _size(twin if twin and row.value(account) is None else row, account)
        if twin and _breach(twin) == breach:
            harm -= _size(twin, account)
        if business in known or breach == "late" or is_void:
            harm = min(harm, lacking[business, breach])
        shares[position] = Fraction(harm := max(0, harm), size)
        lacking.subtract({(business, "failed"): harm, (business, "late"): harm})
    return shares


def _breach(row: Movement) -> Breach | None:
    if row.outcome in FAILURES or (row.ending and row.ending.kind in _EXPECTED):
        return "failed"
    return "late" if row.outcome == "late" else None


def business_of(row: Movement, position: int) -> Hashable:
    """Identifies a row's business; a row that is a business by itself goes by its ``position``."""
    kind = _BUSINESSES.get(row.kind)
    return (kind, row.series, row.reference) if kind else position


def _size(row: Movement, account: str) -> int:
    """The face value of a row of a sale, and the value of any other; 1 if that is unknown."""
    is_filled = row.kind in ("allotment", "buy-back")
    return (row.goods.quantities[account] if is_filled else row.value(account)) or 1
