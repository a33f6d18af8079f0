"""``Money``, with which a contract computes, and its conversion to the ledger's minor units."""

import re
from decimal import Decimal
from typing import Final, cast

import msgspec
from msgspec.structs import force_setattr

from consensus.support.decimals import decimal_context
from nodes.ledger.context import TxContext
from nodes.ledger.conventions.currencies import commodity_unit, decimal_places_of
from nodes.ledger.values.codes import E_AMOUNT, E_CURRENCY, Refused

type Factor = Decimal | int

MAX_DIGITS: Final = 1000
"""Far more digits than any balance has. A caller could otherwise have a million converted."""

_DECIMALS: Final = decimal_context()
"""Does all arithmetic here, since a contract may call it under a decimal context of its own."""
_IN_THE_TEXT: Final = cast("str", msgspec.UNSET)
"""Stands for the asset in ``Money("5 USD")``. JSON must still state an asset."""
_TEXT: Final = re.compile(r"(-?(?:[1-9][0-9]{0,2}(?:,[0-9]{3})+|[0-9]+)(?:\.[0-9]+)?) (\S+)")


class Money(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """An amount of a currency, of a bond's face value, or of a commodity in its unit:
    ``Money(Decimal("99.50"), "USD")``, ``Money("99.50 USD")`` or ``Money(3_000_000, "BOND")``.

    Amounts of one asset can be added, subtracted and compared, and a number can multiply or divide
    them. The result keeps all its decimals until the ledger moves it, which rounds it down.
    """

    amount: Decimal
    asset: str = _IN_THE_TEXT

    def __post_init__(self) -> None:
        if self.asset is _IN_THE_TEXT:
            if not (parts := _TEXT.fullmatch(str(self.amount))):
                raise TypeError('expected a number and an asset, like Money(5, "USD")')
            force_setattr(self, "amount", parts[1].replace(",", ""))
            force_setattr(self, "asset", parts[2])
        force_setattr(self, "amount", _exact(self.amount))

    def __str__(self) -> str:
        return f"{self.amount:,f} {self.asset}"

    def __bool__(self) -> bool:
        return bool(self.amount)

    def __neg__(self) -> Money:
        return Money(_DECIMALS.minus(self.amount), self.asset)

    def __add__(self, other: Money) -> Money:
        return Money(_DECIMALS.add(self.amount, self._amount_of(other)), self.asset)

    def __radd__(self, other: int) -> Money:
        """Lets ``sum`` begin with its default of 0."""
        return self if other == 0 else NotImplemented

    def __sub__(self, other: Money) -> Money:
        return Money(_DECIMALS.subtract(self.amount, self._amount_of(other)), self.asset)

    def __mul__(self, factor: Factor) -> Money:
        return Money(_DECIMALS.multiply(self.amount, _exact(factor)), self.asset)

    __rmul__ = __mul__

    def __truediv__(self, divisor: Factor) -> Money:
        return Money(_DECIMALS.divide(self.amount, _exact(divisor)), self.asset)

    def __lt__(self, other: Money) -> bool:
        return self.amount < self._amount_of(other)

    def __le__(self, other: Money) -> bool:
        return self.amount <= self._amount_of(other)

    def __gt__(self, other: Money) -> bool:
        return self.amount > self._amount_of(other)

    def __ge__(self, other: Money) -> bool:
        return self.amount >= self._amount_of(other)

    def _amount_of(self, other: object) -> Decimal:
        if not isinstance(other, Money):
            raise TypeError(
                f"expected Money beside {self}, got {other!r}; use .amount for a number"
            )
        if other.asset != self.asset:
            raise TypeError(f"{self} and {other} are of different assets")
        return other.amount


def _exact(number: object) -> Decimal:
    # Each ``Money`` passes here, and building a union with ``|`` costs far more than the test.
    if not isinstance(number, (Decimal, int, str)):
        raise TypeError(f'expected an int, or a Decimal such as Decimal("0.1"), got {number!r}')
    if not (exact := Decimal(number)).is_finite():
        raise ValueError(f"expected a finite number, got {exact}")
    return exact


def minor_units(ctx: TxContext, money: Money) -> int:
    """An amount in minor units. It is rounded down, so the parts of a hold never exceed it."""
    if not isinstance(money, Money):
        raise TypeError(f'expected Money, like Money(5, "USD"), got {money!r}')
    if money and money.amount.adjusted() > MAX_DIGITS:
        raise Refused(E_AMOUNT, f"the amount has more than {MAX_DIGITS} digits")
    return int(_DECIMALS.scaleb(money.amount, _decimal_places(ctx, money.asset)))


def money_of(ctx: TxContext, minor: int, asset: str) -> Money:
    """The inverse of ``minor_units``."""
    return Money(_DECIMALS.scaleb(minor, -_decimal_places(ctx, asset)), asset)


def unit_of(ctx: TxContext, asset: str) -> str:
    """The currency, or the commodity's unit, in which ``Money`` of an asset counts."""
    if asset in ctx.genesis.currencies:
        return asset
    if (series := ctx.series(asset)) is None:
        raise Refused(E_CURRENCY, f"{asset} is no currency or series of this chain")
    return commodity_unit(series.metal, series.unit) or series.currency


def _decimal_places(ctx: TxContext, asset: str) -> int:
    return decimal_places_of(unit_of(ctx, asset), dict(ctx.genesis.decimals))
