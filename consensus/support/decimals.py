"""Decimal arithmetic that doesn't depend on the settings of the surrounding program.

Python's decimal operators round by the thread's current *context*, which any module may change. So
each way into chainsim, and each call of a user's code, opens a ``standard_context``.
"""

from collections.abc import Iterable
from contextlib import AbstractContextManager
from decimal import (
    ROUND_HALF_EVEN,
    Context,
    DecimalException,
    DivisionByZero,
    InvalidOperation,
    Overflow,
    localcontext,
)
from typing import Final

STANDARD_DIGITS: Final = 28


def decimal_context(
    digits: int = STANDARD_DIGITS,
    traps: Iterable[type[DecimalException]] = (InvalidOperation, DivisionByZero, Overflow),
) -> Context:
    """A context with the settings that Python starts with, apart from the arguments. ``Context()``
    would take them from ``decimal.DefaultContext``, which a program may have changed."""
    return Context(
        prec=digits,
        rounding=ROUND_HALF_EVEN,
        Emin=-999_999,
        Emax=999_999,
        capitals=1,
        clamp=0,
        flags=[],
        traps=list(traps),
    )


_STANDARD: Final = decimal_context()


def standard_context() -> AbstractContextManager[Context]:
    """Give a ``with`` block a new standard context, and restore the caller's afterwards."""
    return localcontext(_STANDARD)
