"""Exact arithmetic for payments, prices and yields.

What the ledger pays is an exact rational, rounded once to whole minor units. Prices and yields are
converted in ``decimal`` with 50 digits; a price that follows from a yield is rounded before it is
paid, identically by all validators. Floats are never used.

Units: a price is per 100 of face in 10^-4; a coupon is annual, in percent, in 10^-4; a yield
is in percent, as ``Decimal``.
"""

from collections.abc import Callable, Sequence
from decimal import ROUND_HALF_UP, Decimal, localcontext
from fractions import Fraction
from functools import cache
from typing import Final, NamedTuple

from consensus.support.decimals import decimal_context
from nodes.ledger.rules import RuleSet
from nodes.ledger.values.cap_parts import parts_of

PRECISION: Final = 50
CONTEXT: Final = decimal_context(PRECISION)
UNIT_E4: Final = 10_000
"""Prices, percentages and rates count units of 10^-4."""
PER_100_E4: Final = 100 * UNIT_E4
"""The price of par, 100.0000, in units of 10^-4."""

HUNDRED: Final = Decimal(100)
MAX_STEPS: Final = 400
LOWEST_YIELD: Final = Decimal(-99)
HIGHEST_YIELD: Final = Decimal(100_000)


class Accuracy(NamedTuple):
    """How closely ``solve_yield`` finds a yield. Yields are in percent."""

    digits: int
    """The significant digits of its arithmetic."""
    tolerance: Decimal
    """The solver stops when its bracket is this narrow."""
    likely: tuple[Decimal, Decimal] | None = None
    """A narrow bracket to try first, which saves the search through all possible yields."""


FOR_LEDGER: Final = Accuracy(PRECISION, Decimal("1e-40"))
"""The accuracy of every yield that affects a payment. Stored chains depend on its last digit."""
FOR_DISPLAY: Final = Accuracy(18, Decimal("1e-10"), likely=(Decimal(-2), Decimal(30)))
"""The accuracy of a yield that is only shown, which takes a fraction of the time."""


class Ceiling(NamedTuple):
    """The formula for the maximum size of a non-competitive bid."""

    share_e4: int
    """The ceiling as a percentage of the auction's target, in 10^-4."""
    floor: int
    """Lower bound of the ceiling, in minor units."""
    limit: int
    """Upper bound of the ceiling, in minor units."""

    def of(self, target: int) -> int:
        """The largest non-competitive bid in an auction that offers ``target`` face value."""
        return min(max(target * self.share_e4 // PER_100_E4, self.floor), self.limit)


class AuctionRules(NamedTuple):
    """The auction format of an instrument."""

    uniform_price: bool = False
    """Whether all pay the cut-off price; otherwise each bid pays its own."""
    sets_coupon: bool = False
    """Whether the first auction sets the coupon: bids are rates, and all winners pay par."""
    non_competitive: Ceiling | None = None
    """The instrument's own bid ceiling; None: the one in the genesis policies."""
    by_yield: bool = False
    """Whether bids are yields, from which their prices follow."""


def round_half_up(value: Fraction) -> int:
    """Round to the nearest integer, with ties away from zero."""
    numerator, denominator = value.as_integer_ratio()
    nearest = (2 * abs(numerator) + denominator) // (2 * denominator)
    return nearest if numerator >= 0 else -nearest


ROUNDINGS: Final[dict[str, Callable[[Fraction], int]]] = {
    "half-up": round_half_up,
    "half-even": round,
    "down": int,
}
"""The function of each ``terms.Rounding``."""


def unrounded_cash_value(face: int, price_e4: Fraction | int) -> Fraction:
    """The unrounded cash value, in minor units, of ``face`` at a price per 100 (in 10^-4)."""
    return Fraction(face * price_e4.numerator, price_e4.denominator * PER_100_E4)


def debt_cap_parts(face: int, per_usd: Fraction, minor_per_unit: int, rules: RuleSet) -> int:
    """The parts of a US cent that ``face``, in minor units, counts against the cap on total
    issuance. ``per_usd`` is the rate of its currency."""
    return parts_of(Fraction(100 * face, minor_per_unit * per_usd), rules)


def decimal_of(value: Fraction) -> Decimal:
    """Convert a fraction to a decimal with 50 significant digits."""
    return CONTEXT.divide(Decimal(value.numerator), Decimal(value.denominator))


def to_e4(value: Decimal) -> int:
    """Convert ``value`` to an integer count of 10^-4, rounding half up."""
    return int(value.scaleb(4, CONTEXT).to_integral_value(ROUND_HALF_UP))


def present_value(flows: Sequence[tuple[Decimal, Decimal]], growth: Decimal) -> Decimal:
    """The present value of ``flows``, which are (periods since the previous flow, payment).

    ``growth`` is one plus the yield of a period. Rounds in the caller's decimal context.
    """
    # ln and exp are correctly rounded in every decimal implementation; power need not be.
    logarithm = growth.ln()
    factors: dict[Decimal, Decimal] = {}
    value = Decimal(0)
    # Discount from the last flow backwards. A whole period needs only a division.
    for index, (wait, payment) in reversed(list(enumerate(flows))):
        if index and wait == 1:
            value = (payment + value) / growth
            continue
        if wait not in factors:
            factors[wait] = (-wait * logarithm).exp()
        value = (payment + value) * factors[wait]
    return value


def solve_yield(
    price_at: Callable[[Decimal], Decimal], target: Decimal, accuracy: Accuracy
) -> Decimal:
    """The yield (percent) at which the decreasing function ``price_at`` gives ``target``.

    Illinois variant of regula falsi: the root stays bracketed, the stale end is halved.
    Raises ``ValueError`` if no yield between -99 % and 100,000 % has that price.
    """
    with localcontext(CONTEXT, prec=accuracy.digits):
        price_at = cache(price_at)  # The ends of a bracket are priced more than once.
        if accuracy.likely and _is_between(price_at, target, *accuracy.likely):
            low, high = accuracy.likely
        else:
            low, high = _narrow(price_at, target)
        above, below = price_at(low) - target, price_at(high) - target
        # The end that moved last: 1 for ``low``, -1 for ``high``. If the same end moves twice, the
        # other end's error is halved.
        side = 0
        for _ in range(MAX_STEPS):
            if high - low <= accuracy.tolerance or above == below:
                break
            guess = (low * below - high * above) / (below - above)
            error = price_at(guess) - target
            if error == 0:
                return guess
            if error > 0:
                low, above = guess, error
                below = below / 2 if side == 1 else below
                side = 1
            else:
                high, below = guess, error
                above = above / 2 if side == -1 else above
                side = -1
        return (low + high) / 2


def _is_between(
    price_at: Callable[[Decimal], Decimal], target: Decimal, low: Decimal, high: Decimal
) -> bool:
    """Whether a yield from ``low`` to ``high`` gives the price ``target``."""
    return price_at(low) >= target >= price_at(high)


def _narrow(price_at: Callable[[Decimal], Decimal], target: Decimal) -> tuple[Decimal, Decimal]:
    """Bisect the yield to a one-point bracket; regula falsi converges slowly on a wide one."""
    low, high = LOWEST_YIELD, HIGHEST_YIELD
    if not _is_between(price_at, target, low, high):
        raise ValueError(f"no yield gives a price of {target}")
    while high - low > 1:
        middle = (low + high) / 2
        if price_at(middle) >= target:
            low = middle
        else:
            high = middle
    return low, high
