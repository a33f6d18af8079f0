"""The bound of a limit on a contract's figure, such as the ``20 bp`` of ``market.fee <= 20 bp``.

Only the contract knows the unit of its figure, and a text such as ``3 d`` may be a duration or a
number with the unit "d". So a bound keeps all its readings, and the figure selects one.
"""

import re
from decimal import Decimal
from typing import Final, Literal, NamedTuple

FigureKind = Literal["money", "duration", "number"]

_NAME: Final = re.compile(r"[^\W\d]\w*\.[^\W\d]\w*")


def is_contract_figure(name: str) -> bool:
    """Whether a figure's name has the form ``CONTRACT.FIGURE``, which no built-in figure has."""
    return _NAME.fullmatch(name) is not None


class ContractBound(NamedTuple):
    """The readings of a bound. Those that its text doesn't allow are None."""

    number: Decimal | None = None
    unit: str = ""
    """The text after ``number``."""
    duration_us: Decimal | None = None
    money: Decimal | None = None
    """In major units of ``asset``."""
    asset: str = ""

    @property
    def amounts(self) -> list[Decimal]:
        """All readings, the most specific first."""
        return [each for each in (self.money, self.duration_us, self.number) if each is not None]

    def for_figure(self, kind: FigureKind, unit: str, asset: str) -> Decimal | None:
        """The bound in a figure's unit; None if they can't be compared. A number may leave out the
        unit of its figure, but money and durations only if they are zero."""
        if self.number is not None and not self.unit and (kind == "number" or self.number == 0):
            return self.number
        if kind == "money":
            return self.money if asset == self.asset else None
        if kind == "duration":
            return self.duration_us
        return self.number if unit == self.unit else None
