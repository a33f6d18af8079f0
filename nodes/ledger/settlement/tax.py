"""Withholding tax on coupons and on the discount of a bill (``terms.Tax``).

The issuer pays the gross amount. The holder gets it net of the tax, at the rate of its country,
and the tax authority's account gets the tax in the same transaction.
"""

from __future__ import annotations

from nodes.ledger.context import TxContext
from nodes.ledger.instruments.pricing import round_half_up, share_of_face
from nodes.ledger.kinds import ACCOUNT, PARTY
from nodes.ledger.records import Series


def due_on(ctx: TxContext, series: Series, account: str, income: int) -> int:
    """The tax on an account's income from a series, rounded half up; 0 if the series has none."""
    if not (tax := series.tax):
        return 0
    country = ctx.existing((PARTY, ctx.existing((ACCOUNT, account)).owner)).country
    rate_e4 = next((it.rate_e4 for it in tax.countries if it.country == country), tax.rate_e4)
    return round_half_up(share_of_face(income, rate_e4))


def withhold(ctx: TxContext, series: Series, account: str, income: int) -> int:
    """Credit the tax on an account's income to the tax authority, and return it. The caller debits
    the issuer by the gross amount."""
    amount = due_on(ctx, series, account, income)
    if amount and series.tax:
        ctx.post(series.tax.account, series.currency, "free", amount)
        ctx.note(f"tax.{account}", amount)
    return amount


def net_part(part: int, gross: int, tax: int) -> int:
    """The frozen or reserved ``part`` of a payment after its share of the tax, rounded down."""
    return part * (gross - tax) // gross if tax else part
