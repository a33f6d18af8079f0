"""The market conventions that one security (a *series*) may set, such as its day count or tax.

``instruments.presets`` supplies the defaults, and explains each field of ``Terms``. Names that end
in ``_e4`` are scaled by 10,000.
"""

from datetime import date
from typing import Annotated, Final, Literal

import msgspec

CouponType = Literal["fixed", "zero", "floating"]
Frequency = Literal[1, 2, 3, 4, 6, 12]
DayCount = Literal["ACT/ACT-ICMA", "ACT/ACT-ISDA", "ACT/365", "ACT/360", "30/360", "30E/360"]
Stub = Literal["short-first", "long-first", "short-last", "long-last"]
BusinessDay = Literal["following", "modified-following", "preceding", "modified-preceding"]
Rounding = Literal["half-up", "half-even", "down"]
YieldBasis = Literal["compound", "simple", "discount"]
LastPeriodYield = Literal["compound", "simple"]
Bids = Literal["price", "yield", "coupon"]
Pricing = Literal["multiple", "uniform"]

RecordDays = Annotated[int, msgspec.Meta(ge=1, le=15)]
PriceDecimals = Annotated[int, msgspec.Meta(ge=0, le=6)]
CouponNumber = Annotated[int, msgspec.Meta(gt=0, lt=1000)]
SignedRate = Annotated[int, msgspec.Meta(ge=-1_000_000, le=1_000_000)]
"""A rate from -100 % to 100 %, in 10^-4 percent."""


class Fixing(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """The reference rate of one floating coupon."""

    number: CouponNumber
    rate_e4: SignedRate


TaxRate = Annotated[int, msgspec.Meta(ge=0, le=1_000_000)]
"""A rate from 0 to 100 %, in 10^-4 percent."""


class CountryRate(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """The rate of withholding tax for holders from one country, as under a tax treaty."""

    country: Annotated[str, msgspec.Meta(pattern="^[A-Z]{2}$")]
    rate_e4: TaxRate


class HolderRate(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """The rate of withholding tax for all accounts of one party, such as an exempt pension fund."""

    party: Annotated[str, msgspec.Meta(max_length=64)]
    rate_e4: TaxRate


MAX_HOLDER_RATES: Final = 256
HolderRates = Annotated[tuple[HolderRate, ...], msgspec.Meta(max_length=MAX_HOLDER_RATES)]


class Tax(msgspec.Struct, frozen=True, kw_only=True, forbid_unknown_fields=True):
    """Withholding tax on a series' coupons or, if it has none, on its discount at redemption."""

    account: Annotated[str, msgspec.Meta(max_length=64)]
    """The tax authority's account."""
    rate_e4: TaxRate = 0
    """The rate for holders from countries that aren't listed."""
    countries: Annotated[tuple[CountryRate, ...], msgspec.Meta(max_length=256)] = ()
    issue_price_e4: Annotated[int, msgspec.Meta(gt=0, le=10**9)] | None = None
    """The price per 100 at which the opening holdings of a series without coupons were issued."""
    holders: HolderRates | msgspec.UnsetType = msgspec.UNSET
    """The rates that take precedence over those of the holders' countries."""


COUPON_TERMS: Final = ("equal_coupons", "last_period_yield", "first_coupon_date")
"""The terms that rules version 6 added. If not stated they are left out of the encoding, not null,
because earlier releases refuse their names."""


class Terms(
    msgspec.Struct, frozen=True, kw_only=True, forbid_unknown_fields=True, omit_defaults=True
):
    """Overrides of the fields of ``instruments.presets.Conventions``; None keeps a value."""

    coupon_type: CouponType | None = None
    frequency: Frequency | None = None
    day_count: DayCount | None = None
    stub: Stub | None = None
    month_end: bool | None = None
    business_day: BusinessDay | None = None
    record_days: RecordDays | None = None
    rounding: Rounding | None = None
    round_per_unit: bool | None = None
    spread_e4: SignedRate | None = None
    fixings: tuple[Fixing, ...] | None = None
    yield_basis: YieldBasis | None = None
    yield_day_count: DayCount | None = None
    bids: Bids | None = None
    pricing: Pricing | None = None
    price_decimals: PriceDecimals | None = None
    tax: Tax | msgspec.UnsetType = msgspec.UNSET
    equal_coupons: bool | msgspec.UnsetType = msgspec.UNSET
    last_period_yield: LastPeriodYield | msgspec.UnsetType = msgspec.UNSET
    first_coupon_date: date | msgspec.UnsetType = msgspec.UNSET

    def coupon_terms(self) -> list[str]:
        """The names in ``COUPON_TERMS`` that are stated."""
        return [name for name in COUPON_TERMS if getattr(self, name) is not msgspec.UNSET]
