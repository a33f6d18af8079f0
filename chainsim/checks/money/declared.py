"""Audits the payments that contracts declare, from the receipts and without the contracts' code.

A series that names a contract is *governed* by it. That contract may *declare* an income or a
redemption, in a call or when a day opens, and the receipt notes the terms. Whether those terms are
right is for the contract's own invariants to say. The audit checks who declared them, their dates,
and that PAY_DUE pays exactly them: in order, once, and not before they are due.

An income is paid as a coupon is (``coupon_books.py``), and a redemption as the one at maturity is
(``redemptions.py``). Each goes out in *pages*: parts that cover some accounts, in order of id.
The functions yield *objections*: reasons why the ledger should have refused a transaction.
"""

from bisect import insort
from collections import Counter
from collections.abc import Iterator
from datetime import date
from fractions import Fraction
from itertools import chain, islice
from operator import attrgetter
from typing import Final, NamedTuple

from msgspec.structs import replace

from chainsim.checks.money import coupon_books, entitlements, holds, redemptions, terms
from chainsim.checks.money.audit_step import (
    AUTHORITY,
    ENTITLEMENTS,
    AuditStep,
    Objection,
    Objections,
    Rule,
)
from chainsim.checks.money.books import Books, Unknown
from chainsim.checks.money.entries import DueCoupon, Redeeming, Security
from nodes.ledger.transactions import ContractCall, DayOpen, PayDue
from nodes.ledger.values.contract_records import (
    DECLARED_NOTE,
    LAST_CLOSE,
    PAID_NOTE,
    Declared,
    DeclaredPage,
    notes_in,
)
from nodes.ledger.values.records import CENTRAL_BANK, MINISTRY


def book_declarations(step: AuditStep) -> Objections:
    """Judge and book the declarations of a successful receipt. If it opens a day, also record the
    holders of the incomes whose record date has now passed."""
    books = step.books
    for declared in notes_in(step.receipt.data, DECLARED_NOTE, Declared):
        security = books.securities.get(declared.series)
        if security is None or not security.terms.contract:
            yield Objection(AUTHORITY, "declares for {}, which has no contract", declared.series)
            continue
        yield from _may_declare(step, security)
        yield from _check_terms(books, security, declared)
        security.declared[declared.number] = declared
        insort(security.unpaid, declared, key=attrgetter("due", "number"))
        if not isinstance(step.body, DayOpen):
            _record_incomes(books, security, with_claims=False)
    if isinstance(step.body, DayOpen):
        close = _last_close(books)
        for security in books.securities.values():
            if security.terms.contract:
                security.last_close = coupon_books.snapshot(books, security, LAST_CLOSE, close)
                _record_incomes(books, security, with_claims=True)


def _today(books: Books) -> date:
    return books.today or books.genesis.first_business_day


def _last_close(books: Books) -> date:
    return terms.business_day(_today(books), -1, books.closed)


def _may_declare(step: AuditStep, security: Security) -> Objections:
    """Yield an objection unless a day opens, or the right parties call the series' own contract."""
    books, series = step.books, security.terms
    if isinstance(step.body, DayOpen):
        return
    if not isinstance(step.body, ContractCall) or step.body.contract != series.contract:
        yield Objection(AUTHORITY, "declares for {} without a call of its contract", series.id)
    roles = {books.party(id_).role for id_ in (step.sender, *step.signers)}
    is_states = books.owner_of(series.issuer_account).role == MINISTRY
    if is_states and not {MINISTRY, CENTRAL_BANK} <= roles:
        what = "declares for the state's {} without the ministry and the central bank"
        yield Objection(AUTHORITY, what, series.id)


def _check_terms(books: Books, security: Security, declared: Declared) -> Objections:
    """Yield an objection for each date or amount that no contract may declare."""
    due, record = declared.due, declared.record
    amounts = Fraction(declared.income), Fraction(declared.price)
    is_valid = {
        "number": declared.number == len(security.declared) + 1,
        "due date": due >= _today(books) and terms.is_business_day(due, books.closed),
        "amount": min(amounts) >= 0,
    }
    if declared.kind == "income":
        is_valid["record date"] = record is not None and _last_close(books) <= record < due
    else:
        is_valid["fraction"] = 0 < Fraction(declared.fraction) <= 1
    for name in (name for name, holds_true in is_valid.items() if not holds_true):
        yield Objection(ENTITLEMENTS, "declares {} with an invalid {}", _name(declared), name)


def _name(declared: Declared) -> str:
    return f"{declared.kind} {declared.number} of {declared.series}"


def _record_incomes(books: Books, security: Security, *, with_claims: bool) -> None:
    """Give the holders at the last close each income whose record date is newly past.
    ``with_claims`` also notes the market claims of pending trades, as the opening of a day does."""
    close = security.last_close
    for declared in security.unpaid:
        number, day = declared.coupon_number, declared.record
        if close is None or day is None or day >= _today(books) or number in security.incomes:
            continue
        orders = {account: dict(orders) for account, orders in close.orders.items()}
        rate = Fraction(declared.income)
        income = DueCoupon(number, day, close.held, orders, close.claims.copy(), rate=rate)
        security.incomes[number] = income
        if with_claims:
            coupon_books.claim_for_pending_trades(books, security, income)


class Owing(NamedTuple):
    """The part of a declared payment that one account has yet to get, in minor units."""

    account: str
    gross: int
    taxable: int
    units: int
    """The amount of the series that a redemption takes; 0 for an income."""


def still_owed(
    books: Books, security: Security, declared: Declared, taken: Counter[str]
) -> Iterator[Owing]:
    """Yield what an unpaid payment owes each account. Until an income is recorded, or a redemption
    has begun, that is an estimate from the present holdings, less the units ``taken`` from each
    account by the redemptions that come first."""
    series, number = security.terms.id, declared.coupon_number
    if declared.kind == "income":
        income = security.incomes.get(number)
        if income is None:
            income = coupon_books.snapshot(books, security, number, _today(books))
            income.held, income.rate = Counter(income.held) - taken, Fraction(declared.income)
        for account, amount in coupon_books.unpaid(books, security, income):
            yield Owing(account, amount, amount, 0)
        return
    running = books.redeeming.get(series) if declared == security.unpaid[0] else None
    repayment = _repayment(declared)
    for account in security.holders:
        held = books.held(account, series)
        counted = running.uncounted.get(account, 0) if running else held - taken[account]
        units = _redeemed_units(security, declared, counted)
        if units and not books.is_issuers(security, account):
            discount = books.discounts[account, series] * units // held
            yield Owing(account, repayment.gross(units), repayment.taxable(units, discount), units)


class _Page(NamedTuple):
    """The part of one declared payment that a PAY_DUE must make."""

    shares: dict[str, int]
    """Account -> the cash of an income, or the units that a redemption takes."""
    total: int
    """The amount that the issuer pays."""
    is_last: bool


def _pay_due(step: AuditStep, body: PayDue) -> Objections:
    """Audit PAY_DUE. It is refused only if it can't make the first payment that is due."""
    books = step.books
    security = books.security(body.series)
    today, limit = books.day(), body.limit
    paid: list[DeclaredPage] = []
    while security.unpaid and security.unpaid[0].due <= today and limit != 0:
        declared = security.unpaid[0]
        next_page = _income_page if declared.kind == "income" else _redemption_page
        page = next_page(step, security, declared, limit)
        obstacles = list(_obstacles(step, security, declared, page))
        if not paid:
            yield from obstacles
        elif obstacles:
            # Results take this note for the issuer's default, so it must not be missing.
            if "stopped" not in dict(step.receipt.data):
                yield Objection(ENTITLEMENTS, "doesn't report that {} is unpaid", _name(declared))
            break
        if not step.succeeded:
            break
        paid.append(_pay_page(step, security, declared, page))
        if not page.is_last:
            break
        del security.unpaid[0]
        if limit is not None:
            limit -= len(page.shares)
    if step.succeeded:
        yield from _check_notes(step, paid)


def _income_page(
    step: AuditStep, security: Security, declared: Declared, limit: int | None
) -> _Page:
    if declared.coupon_number not in security.incomes:
        raise Unknown(f"the record date of {_name(declared)} has not passed")
    unpaid = coupon_books.unpaid(step.books, security, security.incomes[declared.coupon_number])
    shares = dict(islice(unpaid, limit))
    return _Page(shares, sum(shares.values()), is_last=next(unpaid, None) is None)


def _redemption_page(
    step: AuditStep, security: Security, declared: Declared, limit: int | None
) -> _Page:
    """The next accounts of a redemption: first those that earlier pages have passed, but that have
    received uncounted units since, and then the further holders."""
    books, series = step.books, security.terms
    progress = _progress(step, security)
    passed = (id_ for id_, units in progress.uncounted.items() if units and id_ <= progress.last)
    further = security.holders.irange(progress.last, inclusive=(False, True))
    accounts = chain(sorted(passed), (id_ for id_ in further if step.held(id_, series.id)))
    shares = {
        account: _redeemed_units(security, declared, progress.uncounted.get(account, 0))
        for account in islice(accounts, limit)
    }
    repayment = _repayment(declared)
    owed = (units for id_, units in shares.items() if not books.is_issuers(security, id_))
    return _Page(shares, sum(map(repayment.gross, owed)), is_last=next(accounts, None) is None)


def _redeemed_units(security: Security, declared: Declared, units: int) -> int:
    """The part of ``units`` that a redemption takes, rounded down to the denomination."""
    fraction, lot = Fraction(declared.fraction), security.terms.denomination
    return units if fraction == 1 else units * fraction // lot * lot


def _progress(step: AuditStep, security: Security) -> Redeeming:
    """The progress of a series' running redemption, or else that of one which begins now."""
    id_ = security.terms.id
    if id_ in step.books.redeeming:
        return step.books.redeeming[id_]
    return Redeeming({account: step.held(account, id_) for account in security.holders})


def _repayment(declared: Declared) -> redemptions.Repayment:
    price, interest = Fraction(declared.price), Fraction(declared.income)
    return redemptions.Repayment(price, interest, declared.coupon_number)


def _obstacles(step: AuditStep, security: Security, declared: Declared, page: _Page) -> Objections:
    """Yield the reasons why a page can't be paid now. This changes neither step nor books."""
    if step.books.paused_since_us is not None:
        yield Objection(AUTHORITY, "pays {} while the ledger is paused", _name(declared))
    if declared.kind == "redemption":
        yield from redemptions.check_no_buyback(step.books, security)
    # A step that has not succeeded ends no holds in the books.
    trial = AuditStep(step.books, replace(step.receipt, code=""), step.body)
    trial.expected.update(step.expected)
    yield from holds.debit_issuer(trial, ENTITLEMENTS, security.terms, page.total)


def _pay_page(step: AuditStep, security: Security, declared: Declared, page: _Page) -> DeclaredPage:
    """Expect the postings of a page, book it, and return the note that the receipt must have."""
    first = len(step.income)
    for _ in holds.debit_issuer(step, ENTITLEMENTS, security.terms, page.total):
        pass  # ``_obstacles`` has judged this.
    if declared.kind == "income":
        _pay_income(step, security, declared, page)
    else:
        _redeem(step, security, declared, page)
    tax = sum(income.tax for income in step.income[first:])
    units = 0 if declared.kind == "income" else sum(page.shares.values())
    return DeclaredPage(declared, page.total, tax, units, len(page.shares), page.is_last)


def _pay_income(step: AuditStep, security: Security, declared: Declared, page: _Page) -> None:
    income = security.incomes[declared.coupon_number]
    for account, amount in page.shares.items():
        coupon_books.pay_holder(step, security, income, account, amount)
        income.last = account
    income.is_over = page.is_last


def _redeem(step: AuditStep, security: Security, declared: Declared, page: _Page) -> None:
    books, repayment = step.books, _repayment(declared)
    progress = books.redeeming[declared.series] = _progress(step, security)
    if Fraction(declared.fraction) == 1:
        redemptions.end_proposals(step, security)
    for account, units in page.shares.items():
        if units:
            redemptions.redeem_holding(step, security, account, units, repayment)
        progress.uncounted.pop(account, None)
        progress.last = max(progress.last, account)
    if page.is_last:
        del books.redeeming[declared.series]


def _check_notes(step: AuditStep, expected: list[DeclaredPage]) -> Objections:
    """Yield an objection if a receipt reports other pages than those that were due."""
    reported = notes_in(step.receipt.data, PAID_NOTE, DeclaredPage)
    for page in reported:
        if page.declared.due > step.books.day():
            what = "pays {} before it is due"
            yield Objection(ENTITLEMENTS, what, _name(page.declared), category=entitlements.EARLY)
    if reported != expected:
        what = "reports {}, but {} is right"
        pages = _describe(step.books, reported), _describe(step.books, expected)
        yield Objection(ENTITLEMENTS, what, *pages, category=entitlements.AMOUNT)


def _describe(books: Books, pages: list[DeclaredPage]) -> str:
    descriptions = []
    for page in pages:
        currency = books.security(page.declared.series).terms.currency
        cash = f"{books.shown(page.paid, currency)} (tax {books.shown(page.tax, currency)})"
        part = "the last page" if page.is_last else "a page"
        descriptions.append(
            f"{cash} to {page.holders} accounts as {part} of {_name(page.declared)}"
        )
    return " and ".join(descriptions) or "no payment"


RULES: Final[dict[type, Rule]] = {PayDue: _pay_due}
