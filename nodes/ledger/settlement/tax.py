"""Withholding tax on coupons and on the discount of a bill (``terms.Tax``), and TAX_RATE_SET.

The issuer pays the gross amount. The holder gets it net of the tax, at its own rate or else that of
its country, and the tax authority's account gets the tax in the same transaction.
"""

from collections.abc import Iterable

from msgspec.structs import replace

from nodes.ledger.context import TxContext
from nodes.ledger.conventions.terms import MAX_HOLDER_RATES, HolderRate, TaxRate
from nodes.ledger.instruments.pricing import round_half_up, unrounded_cash_value
from nodes.ledger.rules import RuleSet
from nodes.ledger.store.kinds import ACCOUNT, PARTY, SERIES
from nodes.ledger.values.bodies import Body, Name
from nodes.ledger.values.codes import E_TERMS, Refused
from nodes.ledger.values.records import Series

__all__ = ["TaxRateSet"]


class TaxRateSet(Body, frozen=True, kw_only=True, tag="TAX_RATE_SET"):
    """Sets one holder's rate of withholding tax on a series, in percent; 0 exempts it."""

    # Metadata for the planner and the reports; ``Body`` explains each attribute.
    DEAL = None
    LINE = "set the withholding tax of {party} on {series} to {rate_e4} %"
    SINCE = RuleSet.holder_rates.since
    TRAITS = ("operator",)
    NOUN = RESTRAINT = None

    series: Name
    party: Name
    rate_e4: TaxRate


def set_rate(ctx: TxContext, body: TaxRateSet) -> None:
    """TAX_RATE_SET: add or replace a holder's rate, for every payment from now on."""
    series = ctx.series(body.series)
    if series is None or not series.terms or not series.tax:
        raise Refused(E_TERMS, f"no series {body.series} has a withholding tax")
    if ctx.party(body.party) is None:
        raise Refused(E_TERMS, f"there is no party {body.party}")
    others = [holder for holder in series.holder_rates if holder.party != body.party]
    if len(others) >= MAX_HOLDER_RATES:
        raise Refused(E_TERMS, f"at most {MAX_HOLDER_RATES} holders can have a rate of their own")
    tax = replace(series.tax, holders=(*others, HolderRate(body.party, body.rate_e4)))
    ctx.put((SERIES, series.id), replace(series, terms=replace(series.terms, tax=tax)))


def due_on(ctx: TxContext, series: Series, account: str, income: int) -> int:
    """The tax on an account's income from a series, rounded half up; 0 if the series has none."""
    if not (tax := series.tax):
        return 0
    owner = ctx.existing((PARTY, ctx.existing((ACCOUNT, account)).owner))
    # The holder's own rate overrides that of its country, which overrides the series' default.
    by_country = (rate.rate_e4 for rate in tax.countries if rate.country == owner.country)
    by_holder = (rate.rate_e4 for rate in series.holder_rates if rate.party == owner.id)
    rate_e4 = next(by_holder, next(by_country, tax.rate_e4))
    return round_half_up(unrounded_cash_value(income, rate_e4))


def withhold(ctx: TxContext, series: Series, account: str, income: int) -> int:
    """Credit the tax on an account's income to the tax authority, and return it. The caller debits
    the issuer by the gross amount."""
    amount = due_on(ctx, series, account, income)
    if amount and series.tax:
        ctx.post(series.tax.account, series.currency, "free", amount)
        ctx.note(f"tax.{account}", amount)
    return amount


def taxes_in(data: Iterable[tuple[str, str]]) -> dict[str, int]:
    """The tax that a receipt's ``data`` notes for each account."""
    return {name.removeprefix("tax."): int(text) for name, text in data if name.startswith("tax.")}


def net_part(part: int, gross: int, tax: int) -> int:
    """The frozen or reserved ``part`` of a payment after its share of the tax, rounded down."""
    return part * (gross - tax) // gross if tax else part
