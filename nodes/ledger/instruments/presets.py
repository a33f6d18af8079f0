"""The instruments as data: default conventions, which a series overrides with its ``terms``.

``bond``, ``bill`` and ``token`` are generic. The others are Pakistan's: the Investment Bond
(``pib``), the Market Treasury Bill (``mtb``), the fixed-rental Ijara sukuk, and tokenised metal.

To add an instrument:

1. Add it to ``PRESETS``, and to ``InstrumentName``.
2. A new convention is a field of ``Conventions``, ``Terms`` and ``TermsSpec``. In its formulas,
   follow the rules for rounding in nodes/ledger/README.md ("Balances, cash and dates").
3. Add the checks' own arithmetic to ``chainsim.checks.money.terms``, and a generator to
   ``scenarios.workload.market.terms``.
4. Compare it with QuantLib and published figures in
   ``tests/unit/ledger/test_terms_against_quantlib.py``. Describe it in its docstring in
   ``TermsSpec``, from which the manual's list of terms is generated.
"""

from datetime import date
from functools import lru_cache
from typing import Final, Literal

import msgspec
from msgspec.structs import asdict, replace

from nodes.ledger.conventions import terms
from nodes.ledger.instruments.pricing import Ceiling
from nodes.ledger.values.records import InstrumentName, Series


class Conventions(msgspec.Struct, frozen=True, kw_only=True):
    """The complete conventions of a series. The defaults are those of the generic bond."""

    coupon_type: terms.CouponType = "fixed"
    frequency: terms.Frequency = 2
    """Coupons, and compounding periods of the yield, in a year."""
    day_count: terms.DayCount = "ACT/ACT-ICMA"
    stub: terms.Stub = "short-first"
    """Where the irregular period lies, if the tenor is no multiple of the regular one."""
    month_end: bool = False
    """Whether a schedule that is counted from a month's last day stays on last days."""
    business_day: terms.BusinessDay = "following"
    """The rule that moves a payment from a holiday; its amount doesn't change."""
    record_days: int = 1
    """Business days from the record date to the payment."""
    rounding: terms.Rounding = "half-up"
    round_per_unit: bool = False
    """Whether a coupon is rounded for one denomination, not for a whole holding."""
    spread_e4: int = 0
    """The spread that is added to each fixing of a floating coupon, in 10^-4 percent."""
    fixings: tuple[terms.Fixing, ...] = ()
    """The fixings of a floating coupon, in ascending order of coupon number."""
    yield_basis: terms.YieldBasis = "compound"
    yield_day_count: terms.DayCount | None = None
    """The day count for discounting; None means ``day_count``."""
    bids: terms.Bids = "price"
    """The quote in a bid. ``coupon``: a rate that sets the coupon, or a price once it is set."""
    pricing: terms.Pricing = "multiple"
    price_decimals: int = 6
    """The precision of a price per 100 that follows from a yield bid."""
    equal_coupons: bool = False
    """Whether each regular period pays the rate divided by the frequency, whatever its days."""
    last_period_yield: terms.LastPeriodYield = "compound"
    """The basis of a compound yield for settlement in the last period."""
    first_coupon_date: date | None = None
    """The unadjusted end of the first period; None means that it follows from ``stub``."""


class Preset(msgspec.Struct, frozen=True, kw_only=True):
    """An instrument's default conventions, and its limits on a series."""

    noun: str
    """The instrument's name in messages."""
    conventions: Conventions
    denomination: int = 1
    """The usual denomination in minor units; under rules version 1, the only one allowed."""
    tenor: Literal["any", "years", "weeks", "none"] = "any"
    """The unit of which the tenor must be a whole number, unless the series has a stub. "any"
    allows any dates, and "none" means that there is no maturity."""
    backing: Literal["", "underlying", "metal"] = ""
    """The ``Series`` field that names the backing asset."""
    non_competitive: Ceiling | None = None
    """The instrument's own limit on non-competitive bids, with bounds in paisa (0.01 PKR); None if
    the chain's policies set it."""


_BILL: Final = Conventions(coupon_type="zero", day_count="ACT/360", yield_basis="simple")

PRESETS: Final[dict[InstrumentName, Preset]] = {
    "pib": Preset(noun="PIB", conventions=Conventions(), denomination=10_000_000, tenor="years"),
    "mtb": Preset(
        noun="bill",
        conventions=replace(_BILL, day_count="ACT/365"),
        denomination=500_000,
        tenor="weeks",
    ),
    "sukuk": Preset(
        noun="sukuk",
        conventions=Conventions(
            day_count="ACT/365", yield_day_count="ACT/ACT-ICMA", bids="coupon", pricing="uniform"
        ),
        denomination=10_000_000,
        tenor="years",
        backing="underlying",
        non_competitive=Ceiling(share_e4=2_500, floor=0, limit=25_000_000_000),
    ),
    "commodity": Preset(noun="commodity", conventions=_BILL, tenor="none", backing="metal"),
    "bond": Preset(noun="bond", conventions=Conventions(), denomination=100_000),
    "bill": Preset(noun="bill", conventions=_BILL, denomination=100_000),
    "token": Preset(noun="token", conventions=_BILL, tenor="none"),
}


@lru_cache(maxsize=1 << 10)
def conventions(series: Series) -> Conventions:
    """The conventions of a series: its preset's, overridden by its own terms."""
    overrides = asdict(series.terms) if series.terms else {}
    stated = {
        name: value for name, value in overrides.items() if value not in (None, msgspec.UNSET)
    }
    # ``Conventions`` has no tax. Two defaults depend on other terms: an auction that sets the
    # coupon has one price for all, and a generic bond without a coupon rate is a zero-coupon bond.
    stated.pop("tax", None)
    if stated.get("bids") == "coupon":
        stated.setdefault("pricing", "uniform")
    elif series.instrument == "bond" and not series.coupon_e4:
        stated.setdefault("coupon_type", "zero")
    return replace(PRESETS[series.instrument].conventions, **stated)
