"""The value of a contract's ``@figure`` method. It is stored, so it needs no code to be read."""

from decimal import Decimal
from typing import Final

import msgspec

from chainsim.support.text.quantities import seconds
from consensus.support.decimals import standard_context
from scenarios.tables.contract_bound import ContractBound, FigureKind
from scenarios.tables.metrics import OPERATORS

SHOWN_DIGITS: Final = 4
"""A rounded value keeps this many significant digits, and at least two decimals."""
MONEY_PLACES: Final = 8
"""Money with at most this many decimals is not rounded, since its last unit can be the finding."""


class ContractFigure(msgspec.Struct, frozen=True, kw_only=True):
    """One figure of a contract in one run. JSON has its values as exact decimal strings."""

    kind: FigureKind = "number"
    """``money``, ``duration`` or ``number``."""
    unit: str = ""
    """A currency or a commodity's unit, ``us`` for a duration, or the unit of a number."""
    asset: str = ""
    """For money: the currency or series."""
    value: Decimal | None = None
    """The value after the last block, money in major units; None if nothing was measured."""
    history: tuple[tuple[int, Decimal | None], ...] = ()
    """Samples of the value, each after a block's time in microseconds; at most about 200."""

    @property
    def full_unit(self) -> str:
        """The unit as a limit writes it: a series follows its currency, as in ``USD BOND``."""
        return self.unit if self.asset in ("", self.unit) else f"{self.unit} {self.asset}"

    def __str__(self) -> str:
        return "-" if self.value is None else self.format(self.value)

    def format(self, value: Decimal) -> str:
        """Round any value in this figure's unit for people."""
        with standard_context():  # A user's program may print the figure.
            return self._rounded_text(value)

    def _rounded_text(self, value: Decimal) -> str:
        if self.kind == "duration":
            return ("-" if value < 0 else "") + seconds(int(abs(value)))
        places = max(2, SHOWN_DIGITS - 1 - value.adjusted())
        if self.kind == "money" and not value.scaleb(MONEY_PLACES) % 1:
            places = MONEY_PLACES
        whole, _, fraction = f"{value:,.{places}f}".partition(".")
        if (fraction := fraction.rstrip("0")) and self.kind == "money":
            fraction = fraction.ljust(2, "0")
        return f"{whole}{'.' if fraction else ''}{fraction} {self.full_unit}".rstrip()

    def compare(self, sign: str, bound: ContractBound) -> tuple[bool, str]:
        """Whether "figure ``sign`` ``bound``" is true, and what was measured, in words."""
        if self.value is None:
            return False, "nothing measured"
        amount = bound.for_figure(self.kind, self.unit, self.asset)
        if amount is None and self.value == 0 and not self.unit:
            # ``sum`` of no amounts is a plain 0, which is zero in every unit.
            amount = next(iter(bound.amounts), None)
        if amount is None:
            return False, f"{self}, which is in another unit than the limit"
        is_met = OPERATORS[sign](int(self.value.compare(amount)), 0)
        if self.value != amount and str(self) == self.format(amount):
            return is_met, f"{self.value:,f} {self.full_unit}".rstrip()
        return is_met, str(self)
