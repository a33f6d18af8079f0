"""Opens business days, and sets each day's exchange rates and prices.

The transactions are DAY_OPEN, FX_FIX and PRICE_FIX. A *fixing* is the official rate or price of one
day. From version 13 of the ledger's rules, a later fixing replaces that day's earlier one; before,
it is refused. Names that end in ``_e4`` hold a value times 10,000, so that it is an integer.

Each ``Body`` class is a transaction type, and the function below it executes that type. The class
constants (``DEAL``, ``LINE``, ``TRAITS`` and so on) are labels for reports, which ``Body``
explains.
"""

import datetime
from fractions import Fraction
from typing import Annotated

import msgspec

from nodes.ledger.context import TxContext
from nodes.ledger.conventions.calendar import (
    business_days_before,
    next_business_day,
    previous_business_day,
)
from nodes.ledger.conventions.currencies import CURRENCIES, PKR, USD
from nodes.ledger.instruments.pricing import PER_100_E4
from nodes.ledger.instruments.quotes import fixing_at_rate
from nodes.ledger.rules import RuleSet
from nodes.ledger.settlement.contract_calls import begin_contracts_day
from nodes.ledger.settlement.entitlement import (
    create_declared_claims,
    create_market_claims,
    forget_holdings,
)
from nodes.ledger.store.kinds import DAY, DAY_OPENED, DEBT_PRICE, PRICE
from nodes.ledger.store.state import latest_fx_key
from nodes.ledger.values.bodies import MIN_YIELD_E4, Body, Name, NewName, Text
from nodes.ledger.values.codes import (
    E_CALENDAR,
    E_DATE,
    E_DUP,
    E_FX_STALE,
    E_LATE,
    E_TERMS,
    Refused,
)
from nodes.ledger.values.contract_records import LAST_CLOSE
from nodes.ledger.values.exchange_rates import (
    DOLLAR_RATE,
    exact_field_problem,
    rate_from,
    stored_rate,
)
from nodes.ledger.values.records import MAX_RATE_E4, Day, DebtFix, FxFix, PriceFix

__all__ = ["DayOpen", "FxFixing", "PriceFixing"]


class DayOpen(Body, frozen=True, kw_only=True, tag="DAY_OPEN"):
    """Opens the next business day; the ledger has no other source of dates."""

    DEAL = None
    LINE = "open the business day {date}"
    TRAITS = ("operator", "daily", "routine", "neutral")
    NOUN = RESTRAINT = None

    date: datetime.date


def has_calendar(ctx: TxContext, day: datetime.date) -> bool:
    """Whether the holidays of the year of ``day`` are known, so that its days can be opened."""
    return ctx.genesis.knows(day) or any(
        holiday.year == day.year for holiday in ctx.closed.holidays
    )


def open_day(ctx: TxContext, body: DayOpen) -> None:
    """DAY_OPEN: advance the business date to the next business day."""
    current = ctx.get(DAY)
    genesis = ctx.genesis
    expected = (
        genesis.first_business_day
        if current is None
        else next_business_day(current.date, ctx.closed)
    )
    if not has_calendar(ctx, expected):
        # This wording must not change: it goes into a receipt, and receipts are hashed.
        remedy = "add that year's to genesis.calendar"
        if ctx.rules.added_holidays:
            remedy += ", or send HOLIDAYS_ADD"
        raise Refused(E_CALENDAR, f"the calendar lists no holidays of {expected.year}: {remedy}")
    if body.date != expected:
        raise Refused(E_DATE, f"the next business day is {expected}")
    last_close = previous_business_day(expected, ctx.closed)
    create_market_claims(ctx, last_close)
    ctx.put(DAY, Day(expected))
    if genesis.contracts and ctx.rules.debts_carry_claims:
        # A contract's debt may be due at a time, and its market claims need the day of that time.
        ctx.put((DAY_OPENED, str(expected)), ctx.block.time_us)
    if genesis.contracts and ctx.rules.governed_series:
        for series in sorted(genesis.governed):
            forget_holdings(ctx, series, LAST_CLOSE)  # Those were of the close before.
        begin_contracts_day(ctx)
        create_declared_claims(ctx, last_close)


class FxFixing(Body, frozen=True, kw_only=True, tag="FX_FIX"):
    """Sets the exchange rate of the current business day: units of a currency per USD, 10^-4."""

    DEAL = None
    LINE = "set the exchange rate of {date} to {currency:rate}"
    TRAITS = ("dated", "operator", "daily", "routine", "empowers", "neutral")
    NOUN = RESTRAINT = None

    date: datetime.date
    """The current business day."""
    rate_e4: Annotated[int, msgspec.Meta(gt=0, le=MAX_RATE_E4)]
    currency: NewName | msgspec.UnsetType = msgspec.UNSET
    """Left out: the home currency."""
    exact_rate: Text | msgspec.UnsetType = msgspec.UNSET
    """From rules version 14, set from a ``rate`` with more than four decimals: that rate to nine
    significant digits, like "0.888731". Exports then show ``rate_e4`` rounded."""

    def __post_init__(self) -> None:
        if exact_field_problem(self.rate_e4, self.exact_rate):
            raise ValueError("Expected no `exact_rate`, or else the `rate` in full, to nine digits")

    @classmethod
    def of(
        cls,
        date: datetime.date,
        per_usd: Fraction,
        currency: str | msgspec.UnsetType = msgspec.UNSET,
    ) -> FxFixing:
        """The fixing of a rate that has at most nine significant digits."""
        rate_e4, exact_rate = stored_rate(per_usd)
        return cls(date=date, rate_e4=rate_e4, currency=currency, exact_rate=exact_rate)

    @property
    def per_usd(self) -> Fraction:
        return rate_from(self.rate_e4, self.exact_rate)

    def rules_needed(self) -> int:
        if self.exact_rate is not msgspec.UNSET:
            return RuleSet.exact_rates.since
        return self.SINCE if self.currency is msgspec.UNSET else RuleSet.any_currency.since


def fix_fx(ctx: TxContext, body: FxFixing) -> None:
    """FX_FIX: set today's exchange rate of a currency."""
    currency = body.currency or ctx.genesis.currency
    if currency == USD or not (currency in CURRENCIES or currency in ctx.genesis.currencies):
        raise Refused(E_TERMS, f"currency: {currency} has no rate against {USD}")
    if ctx.rules.known_subjects and currency not in ctx.genesis.currencies:
        raise Refused(E_TERMS, f"currency: {currency} is not a currency of this chain")
    latest = latest_fx_key(ctx.genesis, currency)
    key = (*latest, _date_of_fixing(ctx, body.date))
    if ctx.get(key) is not None and not ctx.rules.market_prices:
        raise Refused(E_DUP, f"the rate of {body.date} is fixed")
    fix = FxFix.of(body.date, body.per_usd, body.currency)
    # The fixing is stored twice: under its date, and as the currency's latest.
    ctx.put(key, fix)
    ctx.put(latest, fix)


class PriceFixing(Body, frozen=True, kw_only=True, tag="PRICE_FIX"):
    """Sets the price of a commodity, bond or bill on the current business day."""

    DEAL = None
    LINE = (
        "set the price of [{metal}][{series}] on {date}[ to {price_e4}]"
        "[ to a yield of {yield_e4} %]"
    )
    TRAITS = ("dated", "operator", "daily", "neutral")
    NOUN = RESTRAINT = None

    date: datetime.date
    metal: NewName | msgspec.UnsetType = msgspec.UNSET
    """The ``metal`` of an existing commodity series, such as gold; not the series' id."""
    price_e4: Annotated[int, msgspec.Meta(gt=0, le=10**13)] | msgspec.UnsetType = msgspec.UNSET
    """For a commodity: home currency per unit. For debt: per 100, without accrued interest."""
    series: Name | msgspec.UnsetType = msgspec.UNSET
    """From rules version 13, in place of ``metal``: a bond or bill that has not matured."""
    yield_e4: Annotated[int, msgspec.Meta(ge=MIN_YIELD_E4, le=PER_100_E4)] | msgspec.UnsetType = (
        msgspec.UNSET
    )
    """With ``series``, in place of the price: the yield in percent."""
    usd_price_e4: Annotated[int, msgspec.Meta(gt=0, le=10**13)] | msgspec.UnsetType = msgspec.UNSET
    """From rules version 13, beside a commodity's price: that price in US dollars. The commodity
    keeps it, so that its home price follows the exchange rate."""

    def __post_init__(self) -> None:
        if (self.metal is msgspec.UNSET) == (self.series is msgspec.UNSET):
            raise ValueError("Expected either `metal` for a commodity, or `series` for debt")
        has_yield = self.yield_e4 is not msgspec.UNSET
        if bool(self.price_e4) == has_yield or (self.metal and has_yield):
            raise ValueError("Expected a `price`, or else a `yield` if `series` names debt")
        if self.series and self.usd_price_e4:
            raise ValueError("Expected no `usd_price` for debt, which is priced per 100")

    def rules_needed(self) -> int:
        return RuleSet.market_prices.since if self.series or self.usd_price_e4 else self.SINCE


def fix_price(ctx: TxContext, body: PriceFixing) -> None:
    """PRICE_FIX: set today's price of a commodity or of debt."""
    if body.series is not msgspec.UNSET:
        _fix_debt(ctx, body.series, body)
        return
    assert body.metal is not msgspec.UNSET
    assert body.price_e4 is not msgspec.UNSET
    key = (PRICE, body.metal, _date_of_fixing(ctx, body.date))
    if ctx.get(key) is not None and not ctx.rules.market_prices:
        raise Refused(E_DUP, f"the price of {body.metal} on {body.date} is fixed")
    if ctx.rules.known_subjects and not any(ctx.group("commodity", body.metal)):
        raise Refused(E_TERMS, f"metal: no series has the metal {body.metal}")
    fix = PriceFix(
        date=body.date, metal=body.metal, price_e4=body.price_e4, usd_price_e4=body.usd_price_e4
    )
    ctx.put(key, fix)
    ctx.put((PRICE, body.metal), fix)


def _fix_debt(ctx: TxContext, id_: str, body: PriceFixing) -> None:
    _date_of_fixing(ctx, body.date)
    series = ctx.series(id_)
    if series is None or series.metal:
        raise Refused(E_TERMS, f"series: there is no bond or bill {id_}")
    if body.date >= series.maturity_date:
        raise Refused(E_TERMS, f"series: {id_} has matured")
    fix = DebtFix(date=body.date, price_e4=body.price_e4, yield_e4=body.yield_e4)
    ctx.put((DEBT_PRICE, id_), fix)


def _date_of_fixing(ctx: TxContext, day: datetime.date) -> str:
    """``day`` in ISO format; E_LATE or E_DATE unless it is the current business date."""
    today = ctx.today()
    if day < today:
        raise Refused(E_LATE, f"today is {today}")
    if day > today:
        raise Refused(E_DATE, f"today is {today}")
    return day.isoformat()


def current_fx(ctx: TxContext, currency: str = "") -> FxFix:
    """The latest rate of a currency, by default the home currency. USD needs no fixing.

    E_FX_STALE if the rate is older than the policy allows, or there is none.
    """
    currency = currency or ctx.genesis.currency
    if currency == USD:
        return FxFix.of(ctx.today(), DOLLAR_RATE, USD)
    fix = ctx.get(latest_fx_key(ctx.genesis, currency))
    oldest = _oldest_usable_date(ctx)
    if fix is None or fix.date < oldest:
        rate = "rate" if currency == PKR else f"rate of {currency} per {USD}"
        raise Refused(E_FX_STALE, f"no {rate} since {oldest}")
    return fix


def note_fx(ctx: TxContext, fix: FxFix) -> None:
    """Note in the receipt the rate at which an issue counts towards the cap."""
    ctx.note("fx_e4", fix.rate_e4)
    if fix.exact_rate:
        ctx.note("exact_fx", fix.exact_rate)


def current_price(ctx: TxContext, metal: str) -> PriceFix:
    """The latest price of a metal, at the latest exchange rate if it is in US dollars. E_FX_STALE
    if it is missing or older than the FX age limit."""
    fix = ctx.get((PRICE, metal))
    oldest = _oldest_usable_date(ctx)
    if fix is None or fix.date < oldest:
        raise Refused(E_FX_STALE, f"no price of {metal} since {oldest}")
    return fixing_at_rate(fix, current_fx(ctx)) if fix.usd_price_e4 else fix


def _oldest_usable_date(ctx: TxContext) -> datetime.date:
    """The earliest date whose exchange rate or metal price is still recent enough to use."""
    days = ctx.genesis.policies.fx_max_age_business_days
    return business_days_before(ctx.today(), days, ctx.closed)
