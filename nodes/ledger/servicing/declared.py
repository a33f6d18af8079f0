"""PAY_DUE, which pays the incomes and redemptions that a series' contract has declared.

The contract decides only what a unit gets, and when. An income is then paid like a coupon, and a
redemption like the one at maturity. Payments are made in the order of their due dates, each to its
holders in the order of their account ids. A *page* is the part of a payment that one transaction
makes.

Units may move between the pages of a redemption, and yet each must be counted exactly once. So the
ledger follows the units that are still *uncounted* (see ``TxContext.uncounted``).
"""

from collections.abc import Iterator
from fractions import Fraction
from itertools import chain, islice, takewhile
from typing import Annotated

import msgspec
from msgspec.structs import replace

from nodes.ledger.compliance.programme import release
from nodes.ledger.context import TxContext
from nodes.ledger.instruments.pricing import round_half_up
from nodes.ledger.rules import RuleSet
from nodes.ledger.servicing.coupons import debit_issuer, pay_holders
from nodes.ledger.servicing.redemption import Proceeds, check_no_buyback, redeem_units
from nodes.ledger.settlement.dvp import end_proposals
from nodes.ledger.settlement.entitlement import Income, forget_holdings, is_issuers
from nodes.ledger.settlement.tax import taxes_in
from nodes.ledger.store.kinds import PAUSED, PAYABLE, RECORDED
from nodes.ledger.values.bodies import Body, DealStep, Name
from nodes.ledger.values.codes import E_PAUSED, E_STATE, Refused
from nodes.ledger.values.contract_records import (
    EXTENT_NOTE,
    PAID_NOTE,
    Declared,
    DeclaredPage,
    PageExtent,
    Payable,
    note_of,
)
from nodes.ledger.values.records import Series

__all__ = ["PayDue"]


class PayDue(Body, frozen=True, kw_only=True, tag="PAY_DUE"):
    """Pays the incomes and redemptions that a series' contract has declared, if any are due."""

    DEAL = DealStep("coupon", "settles")
    LINE = "pay what is due on {series}[ to at most {limit:account}]"
    SINCE = RuleSet.governed_series.since
    TRAITS = ("meets obligations", "cancels trades", "dated", "operator", "neutral")
    NOUN = RESTRAINT = None

    series: Name
    limit: Annotated[int, msgspec.Meta(gt=0, lt=2**31)] | None = None
    """Maximum number of accounts to pay, over all payments; None: all remaining accounts."""


def pay_due(ctx: TxContext, body: PayDue) -> None:
    """PAY_DUE: make the declared payments that are due, in order, to at most ``limit`` accounts."""
    today, series = ctx.today(), ctx.series(body.series)
    if series is None:
        raise Refused(E_STATE, f"no series {body.series}")
    ctx.note("series", series.id)
    unpaid = (ctx.get((PAYABLE, series.id)) or Payable()).unpaid
    room = body.limit
    for place, declared in enumerate(takewhile(lambda each: each.due <= today, unpaid)):
        postings, notes = len(ctx.postings), len(ctx.data)
        try:
            with ctx.all_or_nothing():
                page = _pay_page(ctx, series, declared, room)
        except Refused as refusal:
            if place == 0:
                raise
            # A payment that the issuer can't make must not undo those before it.
            ctx.note("stopped", refusal.code)
            return
        extent = PageExtent(len(ctx.postings) - postings, taxes_in(ctx.data[notes:]))
        ctx.note(EXTENT_NOTE, note_of(extent))
        ctx.note(PAID_NOTE, note_of(page))
        if room is not None:
            room -= page.holders
        if room == 0:
            return


def _pay_page(
    ctx: TxContext, series: Series, declared: Declared, limit: int | None
) -> DeclaredPage:
    """Pay the next holders of the series' first unpaid payment, and record the progress."""
    if ctx.get(PAUSED) is not None:  # PAY_DUE is sent daily, and fails only if something is due.
        raise Refused(E_PAUSED)
    payable = ctx.existing((PAYABLE, series.id))
    pay = _pay_income if declared.kind == "income" else _pay_redemption
    page, last = pay(ctx, series, declared, payable.last, limit)
    if page.is_last:
        forget_holdings(ctx, series.id, declared.coupon_number)
        payable = replace(payable, unpaid=payable.unpaid[1:], last="")
    else:
        payable = replace(payable, last=max(payable.last, last))
    ctx.put((PAYABLE, series.id), payable)
    return page


def _pay_income(
    ctx: TxContext, series: Series, declared: Declared, after: str, limit: int | None
) -> tuple[DeclaredPage, str]:
    """Pay a page of an income. Also return the last account that was paid."""
    income = Income(ctx, series, declared.coupon_number)
    entitled = income.entitled(after)
    page = list(islice(entitled, limit))
    is_last = next(entitled, None) is None
    paid, tax = pay_holders(ctx, income, page)
    return DeclaredPage(declared, paid, tax, 0, len(page), is_last), page[-1][0] if page else ""


def _pay_redemption(
    ctx: TxContext, series: Series, declared: Declared, after: str, limit: int | None
) -> tuple[DeclaredPage, str]:
    """Pay a page of a redemption. Also return the last account that was paid."""
    check_no_buyback(ctx, series.id)
    if Fraction(declared.fraction) == 1:
        end_proposals(ctx, series.id)
    shares = _shares(ctx, series, declared, after)
    page = list(islice(shares, limit))
    is_last = next(shares, None) is None
    paid = sum(proceeds.gross for _, proceeds in page)
    debit_issuer(ctx, series, paid)
    parts = tax = units = 0
    for account, proceeds in page:
        if proceeds.units:
            freed, withheld = redeem_units(ctx, series, account, proceeds)
            parts += freed
            tax += withheld
            units += proceeds.units
        key = (RECORDED, series.id, str(declared.coupon_number), account)
        if ctx.get(key) is not None:
            ctx.put(key, None)
    release(ctx, parts)
    return DeclaredPage(declared, paid, tax, units, len(page), is_last), page[-1][0] if page else ""


def _shares(
    ctx: TxContext, series: Series, declared: Declared, after: str
) -> Iterator[tuple[str, Proceeds]]:
    """Yield what a redemption takes from each remaining account, and pays for it. The accounts up
    to ``after`` have had their turn, but may have received uncounted units since."""
    fraction, price = Fraction(declared.fraction), Fraction(declared.price)
    interest = Fraction(declared.income)
    moved = ctx.group("recorded", series.id, str(declared.coupon_number))
    passed = takewhile(lambda account: account <= after, moved)
    again = [account for account in passed if ctx.uncounted(account, declared, after)]
    for account in chain(again, ctx.group("holders", series.id, after=after)):
        units = ctx.uncounted(account, declared, after)
        if fraction < 1:
            units = units * fraction // series.denomination * series.denomination
        if is_issuers(ctx, series, account):
            yield account, Proceeds(units, 0, 0)
        else:
            cash = round_half_up(units * price), round_half_up(units * interest)
            yield account, Proceeds(units, *cash)
