"""Intraday credit from the central bank: COLLATERAL_SET, CREDIT_DRAW and CREDIT_REPAY.

A bank has one debt in each currency, secured by all its pledged securities in that currency. A
pledge has no record of its own: it is the ``pledged`` part of a balance. A draw or repayment that
states no amount does as much as possible, which may be nothing, so that a bank can plan it without
knowing its balances.

Each transaction has a ``Body`` class and a handler. The upper-case attributes of a body, such as
``TRAITS``, describe its type to planners and reports; ``nodes.ledger.values.bodies`` explains them.
Names that end in ``_e4`` hold a value times 10,000.
"""

from collections.abc import Iterator
from typing import Annotated, Final, NamedTuple

import msgspec

from nodes.ledger.compliance.conditions import (
    check_denomination,
    check_inflow,
    check_not_frozen,
    check_spendable,
    verified_account,
)
from nodes.ledger.context import TxContext
from nodes.ledger.rules import RuleSet
from nodes.ledger.settlement.dvp import check_not_own_debt
from nodes.ledger.settlement.entitlement import income_account
from nodes.ledger.store.kinds import ACCOUNT, COLLATERAL, DEBT, SERIES
from nodes.ledger.values import details
from nodes.ledger.values.bodies import Amount, Body, DealStep, Money, Name, Price
from nodes.ledger.values.codes import (
    E_AMOUNT,
    E_CURRENCY,
    E_FREE_BAL,
    E_FUNDS,
    E_ROLE,
    E_TERMS,
    Refused,
)
from nodes.ledger.values.records import MAX_AMOUNT, Account, Collateral, Series

__all__ = ["CollateralSet", "CreditDraw", "CreditRepay", "Release"]

HUNDRED_E4: Final = 1_000_000
"""A price of par, or a haircut of 100 %."""
_RATE_SCALE: Final = HUNDRED_E4**2
"""The denominator of a lending rate, which is the product of a price and a percentage."""

MAX_RELEASES: Final = 256
"""The maximum number of holdings that one repayment can ask to have released first."""


class CollateralSet(Body, frozen=True, kw_only=True, tag="COLLATERAL_SET"):
    """Sets the value and haircut at which banks can borrow against a bond or bill."""

    DEAL = None
    LINE = "value {series} as collateral at {value_e4}, less {haircut_e4} %"
    SINCE = RuleSet.intraday_credit.since
    TRAITS = ("operator", "neutral")
    NOUN = RESTRAINT = None

    series: Name
    value_e4: Price = HUNDRED_E4
    """The price per 100 of face value."""
    haircut_e4: Annotated[int, msgspec.Meta(ge=0, le=HUNDRED_E4)]
    """The percentage of the value that is not lent; 100 makes the series ineligible."""


def set_collateral(ctx: TxContext, body: CollateralSet) -> None:
    """COLLATERAL_SET: store a series' terms. They also revalue existing pledges, but change no
    debt."""
    series = ctx.series(body.series)
    if series is None or series.metal:
        raise Refused(E_TERMS, f"no bond or bill {body.series}")
    ctx.put((COLLATERAL, series.id), Collateral(body.value_e4, body.haircut_e4))


class CreditDraw(Body, frozen=True, kw_only=True, tag="CREDIT_DRAW"):
    """Pledges a bank's securities to the central bank, which lends it new cash."""

    DEAL = DealStep("credit", "settles")
    LINE = "draw credit against {series}[, pledging {face}]"
    SINCE = RuleSet.intraday_credit.since
    TRAITS = ("neutral",)
    NOUN = RESTRAINT = None

    cash_account: Name
    """The account that receives the loan."""
    securities_account: Name
    """The account whose securities are pledged."""
    series: Name
    face: Amount | None = None
    """The face value to pledge; None: all that is free, except ``keep``."""
    keep: Annotated[int, msgspec.Meta(ge=0, le=MAX_AMOUNT)] = 0
    """The face value that must stay free."""


def draw(ctx: TxContext, body: CreditDraw) -> None:
    """CREDIT_DRAW: pledge free securities, and mint their lending value, less any debt that the
    bank's earlier pledges no longer cover."""
    check_inflow(ctx, _own_account(ctx, body.cash_account))
    account = _own_account(ctx, body.securities_account).id
    rate = _lending_rate(ctx, body.series)
    if not rate:
        raise Refused(E_TERMS, f"{body.series} is not eligible as collateral")
    series = ctx.existing((SERIES, body.series))
    check_not_own_debt(ctx, series, ctx.sender.id)
    if body.face is None:
        spare = max(0, ctx.balance(account, series.id).free - body.keep)
        face = spare - spare % series.denomination
    else:
        face = body.face
        check_denomination(ctx, series.id, face)
        check_spendable(ctx, account, series.id, face + body.keep, E_FREE_BAL)
    value = face * rate // _RATE_SCALE
    cash = value
    if ctx.rules.draws_cover_debt:
        # Otherwise, after a fall in prices, a bank could owe more than all its securities secure.
        cash = max(0, value - _uncovered_debt(ctx, ctx.sender.id, series.currency))
    if value:
        ctx.move(series.id, face, (account, "free"), (account, "pledged"))
    if cash:
        ctx.mint(body.cash_account, series.currency, cash)
    ctx.note("drawn", cash)
    ctx.note("debt", _add_debt(ctx, ctx.sender.id, series.currency, cash))


class Release(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """An amount of pledged securities that a bank wants back in one of its accounts."""

    account: Name
    amount: Money


class CreditRepay(Body, frozen=True, kw_only=True, tag="CREDIT_REPAY"):
    """Repays a bank's credit, and frees the securities that its remaining debt doesn't need."""

    DEAL = DealStep("repayment", "settles")
    LINE = "repay [{amount} of ]its credit in {currency}"
    SINCE = RuleSet.intraday_credit.since
    TRAITS = ("operator", "neutral")
    NOUN = RESTRAINT = None

    cash_account: Name
    """The account that pays."""
    currency: Name
    """The currency of the debt; a bank has one debt in each."""
    amount: Money | None = None
    """The cash to repay; None: as much of the debt as the free cash allows."""
    first: Annotated[tuple[Release, ...], msgspec.Meta(max_length=MAX_RELEASES)] = ()
    """The securities to free before any others, in this order."""


def repay(ctx: TxContext, body: CreditRepay) -> None:
    """CREDIT_REPAY: burn the repaid cash, then release pledges."""
    account = _own_account(ctx, body.cash_account).id
    if body.currency not in ctx.genesis.currencies:
        raise Refused(E_CURRENCY, f"{body.currency} is not a currency of this chain")
    debt = ctx.get((DEBT, ctx.sender.id, body.currency)) or 0
    if body.amount is None:
        cash = min(debt, ctx.balance(account, body.currency).free)
    else:
        cash = body.amount.amount
        if body.amount.asset != body.currency:
            raise Refused(E_CURRENCY, f"the debt is in {body.currency}, not {body.amount.asset}")
        if cash > debt:
            detail = details.ONLY_OWED.text(debt, asset=body.currency, name=ctx.sender.id)
            raise Refused(E_AMOUNT, detail)
        check_spendable(ctx, account, body.currency, cash, E_FUNDS)
    if cash:
        ctx.burn(account, body.currency, cash)
    debt = _add_debt(ctx, ctx.sender.id, body.currency, -cash)
    _release_pledges(ctx, body, debt)
    ctx.note("repaid", cash)
    ctx.note("debt", debt)


def repay_from_redemption(ctx: TxContext, series: Series, account: str, proceeds: int) -> None:
    """Use the ``proceeds`` of a redeemed pledge, which its owner has just received, to repay the
    debt that the owner's other pledges don't cover."""
    owner = ctx.existing((ACCOUNT, account)).owner
    cash = min(proceeds, _uncovered_debt(ctx, owner, series.currency))
    if cash > 0:
        ctx.burn(income_account(ctx, account), series.currency, cash)
        _add_debt(ctx, owner, series.currency, -cash)
        ctx.note(f"repaid.{account}", cash)


class _Pledge(NamedTuple):
    """The pledged part of one holding, with the ``_lending_rate`` of its series."""

    account: str
    series: Series
    face: int
    rate: int

    @property
    def value(self) -> int:
        """The cash that the central bank lends against this pledge."""
        return self.face * self.rate // _RATE_SCALE


def _pledges(ctx: TxContext, bank: str, currency: str) -> Iterator[_Pledge]:
    """Yield a bank's pledges in one currency, in order of series id and then account id."""
    accounts = list(ctx.group("accounts", bank))
    for id_ in ctx.group("collateral"):
        series = ctx.existing((SERIES, id_))
        if series.currency == currency:
            for account in accounts:
                if face := ctx.balance(account, id_).pledged:
                    yield _Pledge(account, series, face, _lending_rate(ctx, id_))


def _uncovered_debt(ctx: TxContext, bank: str, currency: str) -> int:
    """The part of a bank's debt that exceeds the lending value of its pledges."""
    debt = ctx.get((DEBT, bank, currency)) or 0
    cover = sum(pledge.value for pledge in _pledges(ctx, bank, currency))
    return max(0, debt - cover)


def _release_pledges(ctx: TxContext, body: CreditRepay, debt: int) -> None:
    """Release pledges for as long as the remaining ones cover ``debt``, those in ``body.first``
    before the others."""
    pledges = {
        (pledge.account, pledge.series.id): pledge
        for pledge in _pledges(ctx, ctx.sender.id, body.currency)
    }
    surplus = sum(pledge.value for pledge in pledges.values()) - debt
    if surplus < 0:  # The pledges have lost value since the draw.
        return
    candidates = [
        ((release.account, release.amount.asset), release.amount.amount) for release in body.first
    ]
    candidates += [(holding, pledge.face) for holding, pledge in pledges.items()]
    for holding, limit in candidates:
        pledge = pledges.get(holding)
        if pledge is None:
            continue
        spare = pledge.face
        if pledge.value > surplus:
            # Part of this pledge must stay. The double negation rounds that part up.
            spare -= -(-(pledge.value - surplus) * _RATE_SCALE // pledge.rate)
        face = min(spare, limit)
        face -= face % pledge.series.denomination
        if face:
            ctx.move(pledge.series.id, face, (pledge.account, "pledged"), (pledge.account, "free"))
            pledges[holding] = pledge._replace(face=pledge.face - face)
            surplus -= pledge.value - pledges[holding].value


def _lending_rate(ctx: TxContext, series: str) -> int:
    """The cash that is lent against ``_RATE_SCALE`` of face value; 0 for an ineligible series."""
    terms = ctx.get((COLLATERAL, series))
    return terms.value_e4 * (HUNDRED_E4 - terms.haircut_e4) if terms else 0


def _own_account(ctx: TxContext, id_: str) -> Account:
    """The account ``id_``, which must be the sender's, verified and not frozen as a whole."""
    account = verified_account(ctx, id_)
    if account.owner != ctx.sender.id:
        raise Refused(E_ROLE, f"{ctx.sender.id} doesn't own {id_}")
    check_not_frozen(ctx, account)
    return account


def _add_debt(ctx: TxContext, bank: str, currency: str, change: int) -> int:
    """Add ``change``, which may be negative, to a bank's debt, and return the new debt."""
    debt = (ctx.get((DEBT, bank, currency)) or 0) + change
    ctx.put((DEBT, bank, currency), debt or None)
    return debt
