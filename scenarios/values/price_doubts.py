"""Recognises a price of debt that is probably not meant per 100 of face value.

A price per unit of face value is near 1, and one per 1,000 is near 1,000. Taking 0.985 at its word
would sell a million for 9,850, so such a price must be confirmed with a percent sign. The verb
``fix`` differs, because its percentages are usually changes of the price, such as "+5%".
"""

from decimal import Decimal, InvalidOperation
from typing import Final

from scenarios.values.units import is_price_change, without_percent_sign

PRICE_FIELDS: Final = ("price_e4", "value_e4", "issue_price_e4")
"""The fields of transactions that take a price per 100 of face value, if they concern debt."""

_LOWEST_USUAL: Final = 2
_HIGHEST_USUAL: Final = 300
_LIMIT: Final = 10**20
"""Larger numbers, and those below its inverse, are left to the field's own validation."""


def is_price_field(type_name: str, field: str) -> bool:
    """Whether a field, under the ledger's name, may hold a price of debt in a transaction of this
    type. ``PRICE_FIX`` prices only commodities."""
    return field in PRICE_FIELDS and type_name != "PRICE_FIX"


def low_price_error(written: object) -> str:
    """Why a price of debt is refused as it was written; "" if it isn't."""
    price = _bare_number(written)
    if price is None or price >= _LOWEST_USUAL:
        return ""
    return (
        f"{price:f} would be an unusually low price per 100 of face value; "
        f'write "{price:f}%" for that, or {(price * 100).normalize():f}'
    )


def high_price_doubt(written: object) -> str:
    """Why a price of debt looks like a price per 1,000 as it was written; "" if it doesn't."""
    price = _bare_number(written)
    if price is None or price <= _HIGHEST_USUAL:
        return ""
    meant = price / 10
    other = f"{meant.normalize():f}" if meant <= _HIGHEST_USUAL else "correct its unit"
    return (
        f"{price:f} would be an unusually high price per 100 of face value; "
        f'write "{price:f}%" for that, or {other}'
    )


def price_doubt(written: object) -> str:
    """Why a price of debt needs a percent sign, being very low or very high; "" if it doesn't."""
    return low_price_error(written) or high_price_doubt(written)


def fixed_price_error(written: object, *, is_debt: bool) -> str:
    """Why the price of the verb ``fix`` is refused as it was written; "" if it isn't.

    A percentage without a sign may be a price or a rise, unless it confirms a very high price.
    """
    if is_price_change(written):
        return ""
    unmarked = without_percent_sign(written)
    number, is_percentage = _bare_number(unmarked), unmarked is not written
    if number is None or (is_debt and number > _HIGHEST_USUAL):
        return ""
    rise = f'write "+{number:f}%" for a rise'
    if is_debt and number < _LOWEST_USUAL:
        remedy = rise if is_percentage else f"write {(number * 100).normalize():f} if that is meant"
        return (
            f"{number:f} would be an unusually low price per 100 of face value; {remedy}, or reach "
            f'that price with a fall, such as "{number - 100:f}%" from par'
        )
    if not is_percentage:
        return ""
    return f'"{number:f}%" has no sign; {rise}, or {number:f} for that price'


def _bare_number(written: object) -> Decimal | None:
    """The value of a positive number without a percent sign; None for anything else."""
    try:
        number = Decimal(str(written))
    except InvalidOperation:
        return None
    return number if number.is_finite() and 1 / _LIMIT < number < _LIMIT else None
