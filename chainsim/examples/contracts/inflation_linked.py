"""A bond whose coupons and principal follow a price index.

The series names this contract in the genesis, and has no coupon of its own. The ledger repays the
face value at maturity, so deflation never lowers the principal.
"""

from datetime import date
from decimal import Decimal
from fractions import Fraction

from chainsim.contracts import Contract, PartyId, Table, call, figure


class InflationLinked(Contract):
    """Scales each payment by the latest index that was published before its day."""

    series: str
    statistician: PartyId
    base_index: Decimal
    real_coupon: Decimal  # percent a year
    coupon_dates: list[date]  # the last one is the maturity
    frequency: int = 2  # coupons a year

    index = Table(Decimal)  # has only the row "latest"
    ratios = Table(Decimal)  # the index ratio of each coupon that was declared, by its date

    @call
    def publish(self, index: Decimal) -> None:
        self.require(self.sender == self.statistician, "only the statistician may publish")
        self.require(index > 0, "the index must be positive")
        self.index["latest"] = index

    def on_day(self) -> None:
        # A coupon's date may be a holiday. It is then declared on the next day that opens.
        for day in self.coupon_dates:
            if day <= self.today and day not in self.ratios:
                self.declare_coupon(day)

    def declare_coupon(self, day: date) -> None:
        index = self.index.get("latest", self.base_index)
        ratio = Fraction(index) / Fraction(self.base_index)
        per_unit = ratio * Fraction(self.real_coupon) / 100 / self.frequency
        if day == max(self.coupon_dates):
            per_unit += max(ratio - 1, Fraction(0))
        self.declare_income(self.series, per_unit, due=self.today)
        self.ratios[day] = self.index_ratio()

    @figure
    def index_ratio(self) -> Decimal:
        return self.index.get("latest", self.base_index) / self.base_index
