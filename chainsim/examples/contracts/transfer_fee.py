"""A payment service that charges the payer a share of each transfer."""

from decimal import Decimal

from chainsim.contracts import Contract, Money, PartyId, Table, call, figure


class TransferFee(Contract):
    """Pays the payee and the collector together, or neither."""

    collector: PartyId
    minimum: Money  # the lowest fee, which also gives the currency
    percent: Decimal = Decimal("0.1")

    fees = Table(Money)  # by payer

    @call
    def send(self, amount: Money, to: PartyId) -> Money:
        """Transfers an amount, and returns the fee."""
        self.require(amount.asset == self.minimum.asset, f"send only {self.minimum.asset}")
        self.require(self.rounded(amount).amount > 0, "send more than nothing")
        fee = self.rounded(max(self.minimum, amount * self.percent / 100))
        if self.sender == self.collector:  # A fee to oneself would inflate the income.
            fee *= 0
        hold = self.reserve(amount + fee)
        self.pay(hold, amount, to=to)
        self.pay(hold, fee, to=self.collector)
        self.fees[self.sender] = self.fees.get(self.sender, fee * 0) + fee
        return fee

    @figure
    def income(self) -> Money:
        return sum(self.fees, self.minimum * 0)
