"""Recounts tokens' prices and yields from exported transactions, without the product's code.

It knows bills with simple yields on ACT/360, and bonds with a coupon on each anniversary of their
issue, of which none has yet been paid.
"""

import datetime
from typing import NamedTuple

PAR = 100


class Quote(NamedTuple):
    day: datetime.date
    price: float | None = None
    yield_percent: float | None = None
    dollars: float | None = None


def _date(text: str) -> datetime.date:
    return datetime.date.fromisoformat(text)


def _bond_price(series: dict, day: datetime.date, yield_percent: float) -> float:
    issued, matures = _date(series["issue_date"]), _date(series["maturity_date"])
    coupon, years = series["coupon_e4"] / 10_000, matures.year - issued.year
    elapsed = (day - issued) / (issued.replace(year=issued.year + 1) - issued)
    growth = 1 + yield_percent / 100
    coupons = sum(coupon / growth ** (year - elapsed) for year in range(1, years + 1))
    return coupons + PAR / growth ** (years - elapsed) - coupon * elapsed


def _bond_yield(series: dict, day: datetime.date, price: float) -> float:
    low, high = -50.0, 100.0
    while high - low > 1e-7:
        middle = (low + high) / 2
        low, high = (middle, high) if _bond_price(series, day, middle) > price else (low, middle)
    return low


class PriceRecount:
    """The latest quote of each token, by the id of its series or the name of its metal."""

    def __init__(self, genesis: dict) -> None:
        self.series = {series["id"]: series for series in genesis["series"]}
        self.today = self.first_day = _date(genesis["first_business_day"])
        self.quotes, self.offers = {}, {}
        for id_, price_e4 in genesis.get("prices", ()):
            self.quotes[self.series[id_].get("metal") or id_] = Quote(self.today, price_e4 / 10_000)

    def learn(self, type_: str, body: dict, has_issued: bool) -> None:
        """Follows an accepted transaction. ``has_issued`` says whether it created any token."""
        if type_ == "DAY_OPEN":
            self.today = _date(body["date"])
        elif type_ == "PRICE_FIX":
            keys = "price_e4", "yield_e4", "usd_price_e4"
            stated = (body[key] / 10_000 if key in body else None for key in keys)
            self.quotes[body.get("metal") or body["series"]] = Quote(self.today, *stated)
        elif type_ == "OFFER_OPEN":
            self.offers[body["id"]] = body
        elif type_ == "OFFER_SETTLE" and has_issued:
            offer = self.offers[body["offer"]]
            day, price = _date(offer["settlement_date"]), offer["price_e4"] / 10_000
            self.quotes[offer["amount"]["asset"]] = Quote(day, price)

    def price_and_yield(self, id_: str, per_usd: float) -> tuple[float | None, float | None]:
        """``per_usd`` is the latest rate of the home currency."""
        series, today = self.series[id_], self.today
        if series.get("metal"):
            quote = self.quotes.get(series["metal"])
            if quote and quote.dollars:
                return quote.dollars * per_usd, None
            return quote and quote.price, None
        matures = _date(series["maturity_date"])
        if today >= matures:
            return PAR, None
        day, price, percent, _ = self.quotes.get(id_, Quote(self.first_day, PAR))
        if series["instrument"] == "bond":
            if price is None:
                return _bond_price(series, today, percent), percent
            return price, _bond_yield(series, today, price)
        if percent is None:
            percent = (PAR / price - 1) * 36_000 / (matures - day).days
        return PAR / (1 + percent * (matures - today).days / 36_000), percent
