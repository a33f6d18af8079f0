"""The audit's rules for intraday credit: the central bank lends cash against pledged securities.

The audit replays a chain against its own model of the market (``books``). These rules are written
from docs/reference/ledger.md, independently of the ledger's code. A pledge moves securities from
the "free" to the "pledged" part of a balance. Names ending in ``_e4`` are percentages times 10,000.

Each function in ``RULES`` audits one transaction type. It yields *objections* (reasons why the
ledger should have refused it), and notes the expected postings (balance changes) in ``step``.
"""

from bisect import bisect_left
from fractions import Fraction
from math import floor
from typing import Final

from chainsim.checks.money import eligibility
from chainsim.checks.money.audit_step import (
    CONSENT,
    RESTRAINTS,
    SECURITIES,
    AuditStep,
    Objection,
    Objections,
    Rule,
)
from chainsim.checks.money.books import Books
from chainsim.checks.money.entries import DebtChange
from chainsim.checks.money.terms import PAR_E4
from nodes.ledger.transactions import CollateralSet, CreditDraw, CreditRepay
from nodes.ledger.values.records import MAX_SUPPLY, Series
from scenarios.values.money import Amount


def lending_value(books: Books, series: str, face: int) -> int:
    """The cash, in minor units, that the central bank now lends against ``face`` of a series."""
    value_e4, haircut_e4 = books.collateral.get(series, (0, 0))
    return floor(face * Fraction(value_e4, PAR_E4) * (1 - Fraction(haircut_e4, PAR_E4)))


def _pledges(step: AuditStep, bank: str, currency: str) -> dict[tuple[str, str], int]:
    """A bank's pledged face values by (series, account), after the postings expected so far."""
    pledges = {}
    for series in step.books.collateral:
        if step.books.securities[series].terms.currency == currency:
            for account in step.books.accounts_of[bank]:
                if face := step.balance(account, series, "pledged"):
                    pledges[series, account] = face
    return pledges


def _uncovered(step: AuditStep, bank: str, currency: str) -> int:
    """A bank's debt less the lending value of its pledges; negative if it has pledged more."""
    pledges = _pledges(step, bank, currency).items()
    cover = sum(lending_value(step.books, series, face) for (series, _), face in pledges)
    return step.books.debts[bank, currency] - cover


def _book_loan(step: AuditStep, account: str, currency: str, amount: int) -> Amount:
    """Book a loan into ``account``, or a repayment if ``amount`` is negative. Return the debt."""
    books = step.books
    bank = books.account(account).owner
    if amount:
        step.post(account, currency, amount)
        books.debts[bank, currency] += amount
        books.debt_changes.append(DebtChange(step.whole_receipt, bank, account, currency, amount))
    return Amount(books.debts[bank, currency], currency)


def _may_use_account(step: AuditStep, id_: str) -> Objections:
    account = step.books.account(id_)
    if account.owner != step.sender:
        yield Objection(CONSENT, "uses {} without the consent of {}", id_, account.owner)
    yield from eligibility.verified(step.books, account)
    if step.books.is_frozen(id_):
        yield Objection(RESTRAINTS, "uses {}, which is {}", id_, step.books.describe_freeze(id_))


def _set_terms(step: AuditStep, body: CollateralSet) -> Objections:
    if step.books.security(body.series).terms.metal:
        yield Objection(SECURITIES, "{} is a commodity, which can't be collateral", body.series)
    if step.succeeded:
        step.books.collateral[body.series] = (body.value_e4, body.haircut_e4)


def _draw(step: AuditStep, body: CreditDraw) -> Objections:
    books = step.books
    series = books.security(body.series).terms
    account = body.securities_account
    yield from _may_use_account(step, account)
    yield from _may_use_account(step, body.cash_account)
    yield from eligibility.may_receive(books, books.account(body.cash_account))
    value_e4, haircut_e4 = books.collateral.get(series.id, (0, 0))
    if not value_e4 or haircut_e4 == PAR_E4:
        yield Objection(SECURITIES, "{} is not eligible as collateral", series.id)
    if books.is_own_private_debt(step.sender, series.id):
        yield Objection(SECURITIES, "{} pledges its own debt", step.sender)
    if body.face:
        face = body.face
        yield from eligibility.check_whole_units(books, series.id, face)
        yield from eligibility.may_spend(step, CONSENT, account, series.id, face + body.keep)
    else:  # without a stated amount, the bank pledges all whole units beyond ``keep``
        units = (step.balance(account, series.id) - body.keep) // series.denomination
        face = max(0, units) * series.denomination
    value = lending_value(books, series.id, face)
    cash = value
    if books.rules.draws_cover_debt:  # the pledge first secures any debt that is uncovered
        uncovered = max(0, _uncovered(step, step.sender, series.currency))
        cash = max(0, value - uncovered)
    if books.ever_issued[series.currency] + cash > MAX_SUPPLY:
        yield Objection(CONSENT, "lends more {} than a balance can hold", series.currency)
    if not step.succeeded:
        return
    if value:
        step.shift(account, series.id, face, "free", "pledged")
    step.results["drawn"] = Amount(cash, series.currency)
    step.results["debt"] = _book_loan(step, body.cash_account, series.currency, cash)


def _repay(step: AuditStep, body: CreditRepay) -> Objections:
    books = step.books
    currency = body.currency
    yield from _may_use_account(step, body.cash_account)
    if currency not in books.genesis.currencies:
        yield Objection(CONSENT, "repays {}, which is not a currency", currency)
    cash = min(books.debts[step.sender, currency], step.balance(body.cash_account, currency))
    if body.amount:
        if body.amount.asset != currency or body.amount.amount > cash:
            stated = books.shown(body.amount.amount, body.amount.asset)
            what = "repays {}, but its debt and free cash allow only {}"
            yield Objection(CONSENT, what, stated, books.shown(cash, currency))
        cash = body.amount.amount
    if not step.succeeded:
        return
    step.results["repaid"] = Amount(cash, currency)
    step.results["debt"] = _book_loan(step, body.cash_account, currency, -cash)
    pledges = _pledges(step, step.sender, currency)
    # Release the pledges that the bank named first, then as many of the others as possible.
    for preferred in body.first:
        if (preferred.amount.asset, preferred.account) in pledges:
            _release(step, preferred.amount.asset, preferred.account, preferred.amount.amount)
    for (series, account), face in sorted(pledges.items()):
        _release(step, series, account, face)


def _release(step: AuditStep, id_: str, account: str, limit: int) -> None:
    """Expect the release of as much of a pledge as the debt allows: whole denominations, and at
    most ``limit``."""
    books = step.books
    series = books.securities[id_].terms
    pledged = step.balance(account, id_, "pledged")
    # The part of the debt that this pledge must still cover.
    needed = _uncovered(step, step.sender, series.currency) + lending_value(books, id_, pledged)
    # Search instead of using a formula, so as not to repeat a rounding error of the ledger's.
    faces = range(series.denomination, min(limit, pledged) + 1, series.denomination)
    units = bisect_left(
        faces, True, key=lambda face: lending_value(books, id_, pledged - face) < needed
    )
    step.shift(account, id_, units * series.denomination, "pledged", "free")


def redeem_pledge(step: AuditStep, series: Series, account: str, proceeds: int) -> None:
    """Expect the ``proceeds`` of a pledge to repay the debt that its redemption left uncovered."""
    uncovered = _uncovered(step, step.books.account(account).owner, series.currency)
    if repaid := max(0, min(proceeds, uncovered)):
        _book_loan(step, step.books.paid_into(account), series.currency, -repaid)
        step.results[f"repaid.{account}"] = Amount(repaid, series.currency)


RULES: Final[dict[type, Rule]] = {CollateralSet: _set_terms, CreditDraw: _draw, CreditRepay: _repay}
