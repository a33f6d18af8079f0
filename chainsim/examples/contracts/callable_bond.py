"""A bond that its issuer may repay early, in whole or in part.

The series names this contract in the genesis. The ledger goes on paying the coupons of what is
left, and redeems that at maturity.
"""

from datetime import date
from decimal import Decimal

from chainsim.contracts import Contract, Money, call, figure


class CallableBond(Contract):
    """Lets the issuer call the same share of every holding."""

    series: str
    first_call: date  # the earliest day of a repayment
    call_price: Decimal = Decimal(100)  # per 100 of face value, without interest
    notice_days: int = 1  # business days from a call to its repayment

    @call
    def call_early(self, percent: Decimal) -> date:
        """Calls a share of what is outstanding, and returns the day of the repayment."""
        terms = self.terms(self.series)
        due = self.business_day(self.notice_days)
        self.require(self.sender == terms.issuer, "only the issuer may call the bond")
        self.require(due >= self.first_call, f"it can't be repaid before {self.first_call}")
        self.require(due < terms.maturity_date, "it matures by then")
        self.require(0 < percent <= 100, "call more than 0 and at most 100 percent")
        # The called bonds miss the next coupon, so they get their part of it now.
        interest = self.accrued(Money(Decimal(1), self.series), on=due).amount
        price = self.call_price / 100
        self.declare_redemption(self.series, percent / 100, price=price, interest=interest, due=due)
        return due

    @figure
    def outstanding(self) -> Money:
        return self.supply(self.series)
