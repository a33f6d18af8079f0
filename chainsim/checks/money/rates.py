"""The audit's own reading of exchange rates, which shares no code with the ledger's.

A rate is stored in ten-thousandths, as ``rate_e4``. One with more than four decimals also has a
field with its decimal text, and only that text counts.
"""

from fractions import Fraction

from msgspec import UnsetType


def full_rate_e4(rate_e4: int, exact: str | UnsetType) -> int | Fraction:
    """The rate in ten-thousandths, with all its digits."""
    return Fraction(exact) * 10_000 if isinstance(exact, str) else rate_e4


def receipt_rates(rate_e4: int | Fraction) -> dict[str, object]:
    """The results with which a receipt must report the rate of an issue."""
    if rate_e4.denominator == 1:
        return {"fx_e4": rate_e4}
    # No rate has more than 13 decimals, since it is at least 0.00001 and has nine digits.
    whole, decimals = divmod(int(rate_e4 * 10**9), 10**13)
    nearest_e4 = max(1, (2 * rate_e4 + 1) // 2)
    return {"fx_e4": nearest_e4, "exact_fx": f"{whole}.{decimals:013d}".rstrip("0")}
