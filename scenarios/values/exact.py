"""Exact decimal arithmetic for the parsers of quantities and amounts."""

import re
from decimal import Decimal, Inexact, InvalidOperation, Overflow
from typing import Any, Final

from consensus.support.decimals import decimal_context

_LARGEST: Final = 10**18
"""Larger quantities are rejected, because they would overflow 64 bits downstream."""

NUMBER: Final = r"(-?[0-9]{1,30}(?:\.[0-9]{1,30})?)"


class UnitError(ValueError):
    """Raised for an invalid quantity; the message describes the expected format."""


EXACT: Final = decimal_context(100, traps=[Inexact, InvalidOperation, Overflow])
"""A decimal context that raises instead of rounding."""


def scaled_integer(number: Decimal, scale: int, finest: str) -> int:
    """``number`` times ``scale``, as an integer. Raises ``UnitError`` if that leaves a fraction;
    ``finest`` names the smallest step in the message, such as "a microsecond"."""
    if number.copy_abs() > _LARGEST:  # abs() would round, and overflow
        raise UnitError("the value is too large (at most 10^18)")
    try:
        return int(EXACT.to_integral_exact(EXACT.multiply(number, Decimal(scale))))
    except Inexact as error:
        raise UnitError(f"the value can't be more precise than {finest}") from error


def number_and_unit(pattern: re.Pattern[str], value: Any, wanted: str) -> tuple[Decimal, str]:
    """The first two groups of ``pattern``. Raises ``UnitError``, which says what is ``wanted``."""
    if not isinstance(value, str):
        raise UnitError(f"expected {wanted}, as a string")
    match = pattern.fullmatch(value.strip())
    if match is None:
        raise UnitError(f"expected {wanted}")
    return Decimal(match[1]), match[2]
