"""The unit in which the ledger counts securities against the *programme cap*, a limit in US dollars
on all that are outstanding.

An issue in another currency is rarely worth whole cents. If each allotment were rounded up, an
issue that fills the cap exactly would exceed it once it has two buyers. So values are kept in
*parts* of a cent, and only their total is rounded up. Exact fractions won't do, because their
denominators would grow with every trade between holdings of different exchange rates.
"""

from collections.abc import Mapping
from fractions import Fraction
from typing import Final

from nodes.ledger.rules import RuleSet

PARTS_PER_CENT: Final = 10**18
_NEGLIGIBLE_PARTS: Final = 10**9
"""A billionth of a cent, which is not rounded up. Dividing a holding can misplace one part, and
those parts must not add a cent to a total that is whole."""


def parts_of(cents: Fraction, rules: RuleSet) -> int:
    """The parts that an issue uses if it is worth ``cents``."""
    numerator, denominator = cents.as_integer_ratio()
    if rules.cap_rounded_once:
        return numerator * PARTS_PER_CENT // denominator
    return _divide_up(numerator, denominator) * PARTS_PER_CENT


def whole_cents(parts: int) -> int:
    """Round ``parts`` up to US cents."""
    return _divide_up(parts - _NEGLIGIBLE_PARTS, PARTS_PER_CENT)


def cents_and_rounding(parts: int) -> tuple[int, int]:
    """``parts`` as the state stores them: whole US cents, and the parts that rounding has added."""
    cents = whole_cents(parts)
    return cents, cents * PARTS_PER_CENT - parts


def cents_by_series(parts: Mapping[str, int]) -> dict[str, int]:
    """Round each series' ``parts`` up or down, so that the cents add up to the rounded total."""
    cents, so_far = {}, 0
    for series in sorted(parts):
        cents[series] = whole_cents(so_far + parts[series]) - whole_cents(so_far)
        so_far += parts[series]
    return cents


def _divide_up(numerator: int, denominator: int) -> int:
    return -(-numerator // denominator)
