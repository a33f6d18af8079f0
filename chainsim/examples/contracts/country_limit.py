"""A limit on the number of a series' holders in each country, as in ERC-3643's compliance rules.

The series names this contract in the genesis. The ledger then asks it about every delivery, except
one that an authority orders.
"""

from chainsim.contracts import Contract, Money, PartyId


class CountryLimit(Contract):
    """Refuses a new holder in a country that has its full number."""

    per_country: int

    def on_transfer(self, giver: PartyId | None, taker: PartyId, amount: Money) -> None:
        if self.balance(taker, amount.asset):
            return
        # The holders are read from the ledger. A count in a table would miss a seizure.
        holders = self.holders(amount.asset)
        if giver is not None and holders.get(giver) == amount:
            del holders[giver]
        country = self.country(taker)
        residents = sum(self.country(holder) == country for holder in holders)
        self.require(residents < self.per_country, f"{country} has its full number of holders")
