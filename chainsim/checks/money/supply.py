"""Judges what a contract mints and burns, from the receipt and without the contract's code.

Only the contract that a series names may change its supply. For a series of the ministry, the call
needs the signatures of the ministry and the central bank. A mint is judged like any other issue.
A burn takes a whole *hold*, an amount that the contract has reserved. The functions yield
*objections*: reasons why the ledger should have refused.
"""

from fractions import Fraction

from chainsim.checks.money import halts, holder_limits, programme_cap, securities, taxes, terms
from chainsim.checks.money.audit_step import (
    AUTHORITY,
    CONSENT,
    PROGRAMME_CAP,
    SECURITIES,
    AuditStep,
    Objection,
    Objections,
)
from chainsim.checks.money.books import Unknown
from nodes.ledger.values.contract_records import MovedLeg, Movement
from nodes.ledger.values.records import CENTRAL_BANK


def objections(step: AuditStep, movement: Movement, signers: tuple[str, ...]) -> Objections:
    """Yield the objections to a movement's change of supply, if it is a mint or a burn."""
    if not movement.changes_supply:
        return
    try:
        for leg in movement.legs:
            yield from _may_change_supply(step, movement.contract, leg.asset, signers)
            yield from _mint(step, leg) if movement.kind == "mint" else _burn(step, leg)
    except Unknown as missing:
        yield Objection(SECURITIES, "{}", str(missing))


def _may_change_supply(
    step: AuditStep, contract: str, asset: str, signers: tuple[str, ...]
) -> Objections:
    """Yield objections if this call of ``contract`` may neither mint nor burn ``asset``."""
    books, security = step.books, step.books.security(asset)
    if security.terms.contract != contract:
        yield Objection(CONSENT, "changes the supply of {}, which doesn't name {}", asset, contract)
    if not books.is_private(security):
        signed = {step.sender, *signers}
        issuer = books.account(security.terms.issuer_account).owner
        if issuer not in signed or all(books.party(id_).role != CENTRAL_BANK for id_ in signed):
            what = "changes the supply of {} without the ministry and the central bank"
            yield Objection(AUTHORITY, what, asset)
    yield from halts.check_not_halted(books, asset)


def _mint(step: AuditStep, leg: MovedLeg) -> Objections:
    """Audit new units like those of an auction, with their discount at the stated issue price."""
    books, security = step.books, step.books.security(leg.asset)
    series, today = security.terms, books.today or books.genesis.first_business_day
    repaid_on = terms.payment_day(series, series.maturity_date, books.closed)
    if leg.amount <= 0 or not series.issue_date <= today < min(series.maturity_date, repaid_on):
        yield Objection(SECURITIES, "can't issue {} today", books.shown(leg.amount, leg.asset))
    yield from securities.may_issue(step, security, leg.target, leg.amount, 0)
    # The limit on a holding adds the amount itself, so it is posted only now.
    step.post(leg.target, leg.asset, leg.amount)
    issue = holder_limits.Issue(books, security, books.supply[leg.asset] + leg.amount)
    yield from issue.objections(leg.target, leg.amount)
    if series.tax and terms.is_discount_taxed(series):
        if series.tax.issue_price_e4 is None:
            yield Objection(SECURITIES, "mints {} without a price for its tax", leg.asset)
        price = Fraction(series.tax.issue_price_e4 or terms.PAR_E4, terms.PAR_E4)
        paid = terms.round_payment(series, leg.amount * price)
        taxes.issued(step, series, leg.target, leg.amount, paid)
    step.unit_cents = securities.cap_cents_per_unit(books, security)
    if step.unit_cents:
        yield from programme_cap.check_within_cap(step, leg.amount, 1)
        yield from _check_counted(step, leg.amount * step.unit_cents)


def _burn(step: AuditStep, leg: MovedLeg) -> Objections:
    """Audit the share of the cap that a burn frees. The module ``holds`` audits its hold."""
    books = step.books
    if held := books.held(leg.source, leg.asset):
        yield from _check_counted(step, books.cents[leg.source, leg.asset] * leg.amount / held)


def _check_counted(step: AuditStep, cents: Fraction) -> Objections:
    """Yield an objection if the use of the cap changes by ``cents``, and the receipt notes no new
    total. The check ``programme_cap`` judges a total that is noted."""
    if cents >= 1 and programme_cap.TOTAL_NOTE not in dict(step.receipt.data):
        yield Objection(PROGRAMME_CAP, "changes the supply, but not the programme's total")
