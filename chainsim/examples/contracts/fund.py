"""An open-ended fund that holds cash and one bond.

Its shares are a ``token`` that names this contract. Their issuer is the *pool*: a party that names
the contract too, and so can't sign. The pool earns the bond's coupons like any other holder.
"""

from decimal import Decimal

from chainsim.contracts import Contract, Money, PartyId, call, figure


class Fund(Contract):
    """Mints and burns shares at their net asset value, so that no dealing dilutes a holder."""

    shares: str
    invests_in: str
    manager: PartyId
    first_price: Money  # of a share while there is none; it also gives the currency

    @property
    def pool(self) -> PartyId:
        return self.terms(self.shares).issuer

    def worth(self, bonds: Money) -> Money:
        """The bonds at their official price, with accrued interest."""
        fixing = self.fixing(bonds.asset)
        assert fixing, "the genesis must state the bond's price"
        return fixing.price * bonds.amount + self.accrued(bonds)

    @figure
    def net_asset_value(self) -> Money:
        """The value of one share."""
        shares = self.supply(self.shares)
        if not shares:
            return self.first_price
        cash = self.balance(self.pool, self.first_price.asset)
        return (cash + self.worth(self.balance(self.pool, self.invests_in))) / shares.amount

    @call
    def subscribe(self, cash: Money) -> Money:
        """Buys as many shares as the cash pays for, and returns them."""
        self.require(cash.asset == self.first_price.asset, f"pay in {self.first_price.asset}")
        price = self.net_asset_value()
        self.require(price, "the fund is worth nothing")
        shares = self.rounded(Money(cash.amount / price.amount, self.shares))
        self.require(shares.amount > 0, "that buys no share")
        self.pay(self.reserve(cash), cash, to=self.pool)
        self.mint(shares, to=self.sender)
        return shares

    @call
    def redeem(self, shares: Decimal) -> Money:
        """Sells shares back, and returns their proceeds. The pool must have the cash."""
        units = self.rounded(Money(shares, self.shares))
        self.require(units.amount > 0, "redeem more than nothing")
        cash = self.rounded(self.net_asset_value() * units.amount)
        self.burn(self.reserve(units))
        self.pay(self.reserve(cash, of=self.pool), cash, to=self.sender)
        return cash

    @call
    def invest(self, bonds: Money) -> None:
        """The manager sells the fund bonds at their official price."""
        self.require(self.sender == self.manager, "only the manager may invest")
        self.require(bonds.asset == self.invests_in, f"the fund buys only {self.invests_in}")
        cost = self.worth(bonds)
        self.trade(self.reserve(bonds), bonds, self.reserve(cost, of=self.pool), cost)
