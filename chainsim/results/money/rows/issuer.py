"""An issuer's obligations: coupons and redemptions, both paid and outstanding."""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Iterable, Iterator
from datetime import date

from sortedcontainers import SortedDict

from chainsim.checks.money import coupon_books, taxes
from chainsim.checks.money.books import Books, Unknown
from chainsim.checks.money.entries import DueCoupon, Income, Security
from chainsim.results.money.movement import Movement
from nodes.ledger.instruments.schedule import CouponDate, redemption_day, schedule
from nodes.ledger.receipts import Receipt


def paid(books: Books, income: Iterable[Income]) -> Iterable[Movement]:
    """Groups the coupon and redemption payments of one receipt into the issuer's obligations."""
    batches: dict[int, Movement] = {}
    taxed: dict[int, Counter[str]] = defaultdict(Counter)
    cash_accounts: dict[int, dict[str, str]] = defaultdict(dict)
    retained: dict[int, Counter[str]] = defaultdict(Counter)
    for it in income:
        if it.number not in batches:
            security = books.securities[it.series]
            batches[it.number] = (
                _coupon(security, _coupons(books, security)[it.number - 1], {})
                if it.number
                else _redemption(books, security, {})
            )
        batch = batches[it.number]
        batch.amounts[it.payee] = (batch.amounts.get(it.payee) or 0) + it.gross
        if it.tax:
            taxed[it.number][it.payee] += it.tax
            batch.taxes = taxed[it.number]
        if it.credited != it.payee:
            cash_accounts[it.number][it.payee] = it.credited
            retained[it.number][it.payee] += it.retained
            batch.cash_accounts, batch.retained = cash_accounts[it.number], retained[it.number]
    return batches.values()


def written_off(books: Books, series: str, receipt: Receipt) -> Iterator[Movement]:
    """Yields the issuer's own holdings that a redemption destroys without paying for them."""
    security = books.securities.get(series)
    for it in receipt.postings:
        if security and it.asset == series and books.is_issuers(security, it.account):
            yield Movement(
                kind="burn",
                series=series,
                debtor=it.account,
                amounts={"": 0},
                currency="",
                quantities={"": -it.delta},
                unit=security.terms.currency,
                is_owed=False,
            )


def outstanding(books: Books, today: date) -> Iterator[Movement]:
    """The coupons and redemptions that are payable by ``today`` and not paid."""
    for security in books.securities.values():
        for dates in _coupons(books, security):
            if dates.payment_date > today:
                break
            coupon = security.coupons.get(dates.number) or _unrecorded(books, security, dates)
            if coupon is not None and not coupon.is_over:
                owed = _entitlements(books, security, coupon)
                yield _taxed(books, _coupon(security, dates, owed))
        if _maturity(books, security) <= today:
            yield _taxed(books, _redemption(books, security, {**_holdings(books, security)}))


def _taxed(books: Books, batch: Movement) -> Movement:
    """An outstanding coupon or redemption with the tax and the cash accounts of its payment."""
    series, withheld = books.securities[batch.series].terms, {}
    for account, gross in batch.amounts.items() if series.tax else ():
        income = gross if batch.kind == "coupon" else books.discounts[account, series.id]
        if income and account in books.accounts:
            withheld[account] = taxes.owed(books, series, account, income)
    batch.taxes = withheld
    credited = ((it, books.paid_into(it)) for it in batch.amounts if it in books.accounts)
    batch.cash_accounts = {holding: cash for holding, cash in credited if cash != holding}
    return batch


def _coupons(books: Books, security: Security) -> tuple[CouponDate, ...]:
    return schedule(security.terms, books.closed)


def _maturity(books: Books, security: Security) -> date:
    return redemption_day(security.terms, books.closed)


def _holdings(books: Books, security: Security) -> dict[str, int]:
    """The face value of a security that each account holds, except the issuer's accounts."""
    issuer = books.accounts.get(security.terms.issuer_account)
    own = set(books.accounts_of.get(issuer.owner, ())) if issuer else ()
    return {it: books.held(it, security.terms.id) for it in security.holders if it not in own}


def _unrecorded(books: Books, security: Security, dates: CouponDate) -> DueCoupon | None:
    """A coupon that is due although the ledger has not reached its record date; it is owed to the
    current holders. None if the coupon predates the chain or the series."""
    day = dates.payment_date
    if day < books.genesis.first_business_day or (books.today and day <= books.today):
        return None
    held = _holdings(books, security)
    return DueCoupon(dates.number, dates.record_date, held, {}, SortedDict.fromkeys(held, 0))


def _entitlements(books: Books, security: Security, coupon: DueCoupon) -> dict[str, int | None]:
    try:
        return dict(coupon_books.unpaid(books, security, coupon))
    except Unknown:
        return dict.fromkeys(it for it in coupon.held if not coupon.has_paid(it))


def _coupon(security: Security, dates: CouponDate, amounts: dict[str, int | None]) -> Movement:
    series = security.terms
    return Movement(
        kind="coupon",
        series=series.id,
        reference=str(dates.number),
        debtor=series.issuer_account,
        amounts=amounts,
        currency=series.currency,
        tax_account=series.tax.account if series.tax else "",
        due_date=dates.payment_date,
    )


def _redemption(books: Books, security: Security, amounts: dict[str, int | None]) -> Movement:
    series = security.terms
    return Movement(
        kind="redemption",
        series=series.id,
        debtor=series.issuer_account,
        amounts=amounts,
        currency=series.currency,
        tax_account=series.tax.account if series.tax else "",
        due_date=_maturity(books, security),
    )
