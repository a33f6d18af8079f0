"""Computes how much of a bond auction each competitive bid gets.

The *cut-off* is the lowest accepted price. Bids above it are filled. (If bids are rates, the
negated rate takes the place of the price.) If the remaining amount isn't enough for all bids at the
cut-off, they share it in multiples of a rounding *step*, in the order of ``rank``:

- Bids of at most one step are filled completely, while the amount lasts.
- The larger bids share what remains in proportion to their size. Each share is rounded to the
  nearest step, half up. It is then limited to the bid and to the whole steps that are left.
- If there is less than one step for each larger bid, the bond's denomination serves as the step.
  This applies from version 3 of the ledger's rules.

So the total never exceeds the amount, and rounding may leave some of it unsold.
"""

from collections.abc import Iterable, Sequence
from fractions import Fraction
from typing import Final

import msgspec

from nodes.ledger.conventions.currencies import PKR
from nodes.ledger.genesis import Genesis
from nodes.ledger.instruments.pricing import Ceiling, round_half_up
from nodes.ledger.instruments.registry import auction_rules
from nodes.ledger.rules import RuleSet
from nodes.ledger.values.records import MAX_AMOUNT, Series

PRO_RATA_STEP: Final = 5_000_000_000
"""The default rounding step of pro-rata allotments: PKR 50 million, in paisa."""


class RankedBid(msgspec.Struct, frozen=True):
    """The fields of a competitive bid that determine its allotment."""

    number: int
    """The bid's position in arrival order, unique within the auction."""
    reference: int
    """The dealer's own bid number."""
    amount: int
    """Face value, minor units."""
    price_e4: int
    """The bid's clean price per 100 of face value, in 10^-4."""


def pro_rata_step(genesis: Genesis, series: Series) -> int:
    """The rounding step, in face value, for pro-rata allotments at the cut-off price."""
    step = genesis.policies.pro_rata_step if series.currency == genesis.currency else 1
    return step + -step % series.denomination  # rounded up to a multiple of the denomination


def fine_step(series: Series, rules: RuleSet) -> int:
    """The finer rounding step for small pro-rata allotments; 0 if the rules version has none."""
    return series.denomination if rules.fine_pro_rata else 0


def non_competitive_ceiling(genesis: Genesis, series: Series) -> Ceiling:
    """The size limit for a series' non-competitive bids: its instrument's, else the chain's."""
    policies, specific = genesis.policies, auction_rules(series).non_competitive
    ceiling = specific or Ceiling(policies.ncb_share_e4, policies.ncb_floor, policies.ncb_limit)
    # An instrument's floor and limit are in PKR, and the chain's are in its home currency.
    if series.currency == (PKR if specific else genesis.currency):
        return ceiling
    # The bounds are amounts of another currency, so only the percentage applies.
    return Ceiling(ceiling.share_e4, 0, MAX_AMOUNT)


def rank(bid: RankedBid) -> tuple[int, int, int]:
    """Sort key for bids: highest price first, then the dealer's reference number, then arrival."""
    return -bid.price_e4, bid.reference, bid.number


def clearing(bids: Iterable[RankedBid], target: int) -> tuple[int, int]:
    """The (cut-off price, amount sold) when the best bids fill ``target``; (0, 0) without bids."""
    total = price = 0
    for bid in sorted(bids, key=rank):
        if total >= target:
            break
        total += bid.amount
        price = bid.price_e4
    return price, min(total, target)


def allot(
    bids: Sequence[RankedBid], cutoff_e4: int, amount: int, step: int = PRO_RATA_STEP, unit: int = 0
) -> dict[int, int]:
    """Allot ``amount`` to the bids, and return the non-zero face values by bid number.

    ``unit`` is the result of ``fine_step``. Raises ``ValueError`` if the bids above the cut-off
    already exceed ``amount``.
    """
    ranked = sorted(bids, key=rank)
    above = [bid for bid in ranked if bid.price_e4 > cutoff_e4]
    marginal = [bid for bid in ranked if bid.price_e4 == cutoff_e4]
    left = amount - sum(bid.amount for bid in above)
    if left < 0:
        raise ValueError("bids above the cut-off exceed the amount")
    given = {bid.number: bid.amount for bid in above}
    if sum(bid.amount for bid in marginal) <= left:
        given.update((bid.number, bid.amount) for bid in marginal)
    else:
        given.update(_share_at_cutoff(marginal, left, step, unit or step))
    return {number: share for number, share in given.items() if share}


def _share_at_cutoff(bids: Sequence[RankedBid], left: int, step: int, unit: int) -> dict[int, int]:
    """Share ``left`` among the bids at the cut-off; ``unit`` is the finer step for a small rest."""
    given: dict[int, int] = {}
    for bid in bids:
        if bid.amount <= step:
            given[bid.number] = min(bid.amount, left)
            left -= given[bid.number]
    large = [bid for bid in bids if bid.amount > step]
    total, pool = sum(bid.amount for bid in large), left
    if pool < step * len(large):
        step = unit
    for bid in large:
        rounded = step * round_half_up(Fraction(pool * bid.amount, total * step))
        given[bid.number] = min(rounded, bid.amount, left // step * step)
        left -= given[bid.number]
    return given
