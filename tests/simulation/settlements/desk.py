"""A contract that only does what the verbs ``pay`` and ``sell`` do, and a market that has it."""

from chainsim.contracts import Contract, Hold, Money, PartyId, Table, call
from tests.simulation.settlements.loans import market


class Desk(Contract):
    lodged = Table(Hold)  # by owner

    @call
    def send(self, amount: Money, to: PartyId) -> None:
        self.pay(self.reserve(amount), amount, to=to)

    @call
    def lodge(self, amount: Money) -> None:
        """Reserves one side of a trade, so that the other party can complete it alone."""
        self.lodged[self.sender] = self.reserve(amount)

    @call
    def buy(self, bonds: Money, price: Money, seller: PartyId) -> None:
        self.trade(self.lodged[seller], bonds, self.reserve(price), price)

    @call
    def sell(self, bonds: Money, price: Money, buyer: PartyId) -> None:
        self.trade(self.reserve(bonds), bonds, self.lodged[buyer], price)


def desk_market(*steps, **more):
    """The banks ash, elm and fir, with the contract ``desk``."""
    return market(*steps, contracts={"desk": {"code": f"{__name__}:Desk"}}, **more)
