"""The contract that governs series in generated markets; ``governed.py`` plans its calls.

It has no rules of its own, and passes each request straight on. So only the ledger stands between a
random call and the holders, and the checks of money judge what the ledger lets through.
"""

from datetime import date
from fractions import Fraction

from nodes.ledger.contracts.contract import Contract, call
from nodes.ledger.contracts.holds import Hold
from nodes.ledger.contracts.money import Money
from nodes.ledger.contracts.tables import Table


class Governor(Contract):
    """Mints, burns, vetoes and declares on request. Exact numbers are text, such as ``"1/3"``."""

    vetoed = Table(bool)  # by party
    daily = Table(str)  # the income per unit, by series
    kept = Table(Hold)  # by number

    @call
    def issue(self, amount: Money, to: str) -> None:
        self.mint(amount, to=to)

    @call
    def cancel(self, amount: Money) -> None:
        self.burn(self.reserve(amount))

    @call
    def keep(self, amount: Money) -> None:
        """Reserves an amount for good, so that payments and orders meet a hold."""
        hold = self.reserve(amount)
        self.kept[hold.number] = hold

    @call
    def veto(self, party: str, *, applies: bool) -> None:
        self.vetoed[party] = applies

    @call
    def income(self, series: str, per_unit: str, due: date, record: date | None = None) -> None:
        self.declare_income(series, Fraction(per_unit), due=due, record=record)

    @call
    def redemption(self, series: str, fraction: str, price: str, interest: str, due: date) -> None:
        self.declare_redemption(
            series, Fraction(fraction), Fraction(price), Fraction(interest), due=due
        )

    @call
    def pay_daily(self, series: str, per_unit: str) -> None:
        """Makes each later day declare an income, which is due on that day."""
        self.daily[series] = per_unit

    def on_day(self) -> None:
        for series, per_unit in self.daily.items():
            self.declare_income(str(series), Fraction(per_unit), due=self.today)

    def on_transfer(self, giver: str | None, taker: str, amount: Money) -> None:
        self.require(not self.vetoed.get(taker), f"{taker} may not receive {amount.asset}")
