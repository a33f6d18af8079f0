"""Builds the rows of the table of settlements for an issuer's coupons and redemptions.

Both paid and outstanding ones get rows. ``Books`` is the money checks' copy of the ledger's state.
Coupons are numbered from 1, and the number 0 stands for the redemption. A row is a ``Movement``,
and covers one coupon or redemption with the amounts of all its holders.
"""

from collections import Counter, defaultdict
from collections.abc import Iterable, Iterator, Mapping
from datetime import date

from sortedcontainers import SortedDict

from chainsim.checks.money import coupon_books, taxes
from chainsim.checks.money.books import Books, Unknown
from chainsim.checks.money.entries import DueCoupon, Income, Security
from chainsim.results.tables.settlements.movement import Due, Leg, Movement, Payout
from chainsim.results.tables.settlements.rows import deals
from nodes.ledger.instruments.schedule import CouponDate, redemption_day, schedule
from nodes.ledger.values.receipts import Receipt


def paid(books: Books, income: Iterable[Income]) -> Iterator[Movement]:
    """Yields one row for each coupon or redemption among the payments of one transaction."""
    by_number: dict[int, list[Income]] = defaultdict(list)
    for payment in income:
        by_number[payment.number].append(payment)
    for number, payments in by_number.items():
        security = books.securities[payments[0].series]
        gross, taxed, retained = Counter[str](), Counter[str](), Counter[str]()
        cash_accounts = {}
        for payment in payments:
            gross[payment.payee] += payment.gross
            if payment.tax:
                taxed[payment.payee] += payment.tax
            if payment.credited != payment.payee:
                cash_accounts[payment.payee] = payment.credited
                retained[payment.payee] += payment.retained
        payout = Payout(_tax_account(security), taxed, cash_accounts, retained)
        yield _obligation(books, security, number, gross, payout)


def written_off_holdings(books: Books, series: str, receipt: Receipt) -> Iterator[Movement]:
    """Yields the issuer's own holdings that a redemption destroys without paying for them."""
    security = books.securities.get(series)
    for posting in receipt.postings:
        if security and posting.asset == series and books.is_issuers(security, posting.account):
            yield deals.immediate(books, "burn", Leg(posting.account, "", series, -posting.delta))


def outstanding_payouts(books: Books, today: date) -> Iterator[Movement]:
    """The coupons and redemptions that are payable by ``today`` and not paid."""
    for security in books.securities.values():
        for dates in schedule(security.terms, books.closed):
            if dates.payment_date > today:
                break
            coupon = security.coupons.get(dates.number) or _unrecorded(books, security, dates)
            if coupon is not None and not coupon.is_over:
                yield _unpaid(books, security, dates.number, _entitlements(books, security, coupon))
        if redemption_day(security.terms, books.closed) <= today:
            yield _unpaid(books, security, 0, _holdings(books, security))


def _unpaid(
    books: Books, security: Security, number: int, amounts: Mapping[str, int | None]
) -> Movement:
    """The row of an unpaid coupon or redemption, with the tax that its payment would withhold."""
    series, taxed, cash_accounts = security.terms, {}, {}
    for account in filter(books.accounts.__contains__, amounts):
        # The taxable income is the coupon or, at redemption, the discount on the face value.
        income = amounts[account] if number else books.discounts[account, series.id]
        if series.tax and income:
            taxed[account] = taxes.owed(books, series, account, income)
        if (credited := books.paid_into(account)) != account:
            cash_accounts[account] = credited
    payout = Payout(_tax_account(security), taxed, cash_accounts)
    return _obligation(books, security, number, amounts, payout)


def _obligation(
    books: Books, security: Security, number: int, amounts: Mapping[str, int | None], payout: Payout
) -> Movement:
    """The row of the coupon with this number or, for 0, of the redemption."""
    series = security.terms
    # The payment day under the current calendar, and under that of the genesis. They differ if a
    # holiday was declared during the run.
    day, original_day = (
        schedule(series, closed)[number - 1].payment_date
        if number
        else redemption_day(series, closed)
        for closed in (books.closed, books.genesis.closed)
    )
    return Movement(
        kind="coupon" if number else "redemption",
        series=series.id,
        reference=str(number or ""),
        debtor=series.issuer_account,
        amounts=amounts,
        currency=series.currency,
        payout=payout,
        due=Due(day, is_moved=day != original_day),
    )


def _tax_account(security: Security) -> str:
    return security.terms.tax.account if security.terms.tax else ""


def _holdings(books: Books, security: Security) -> dict[str, int]:
    """The face value of a security that each account holds, except the issuer's accounts."""
    issuer = books.accounts.get(security.terms.issuer_account)
    issuers_accounts = set(books.accounts_of.get(issuer.owner, ())) if issuer else ()
    holders = (account for account in security.holders if account not in issuers_accounts)
    return {account: books.held(account, security.terms.id) for account in holders}


def _unrecorded(books: Books, security: Security, dates: CouponDate) -> DueCoupon | None:
    """Estimates a coupon that is payable but has no recorded holders, because the ledger's date
    lags behind. The current holders count as entitled. Returns None if the ledger has passed the
    payment day, since the coupon then predates the chain or the series."""
    day = dates.payment_date
    if day < books.genesis.first_business_day or (books.today and day <= books.today):
        return None
    held = _holdings(books, security)
    return DueCoupon(dates.number, dates.record_date, held, {}, SortedDict.fromkeys(held, 0))


def _entitlements(books: Books, security: Security, coupon: DueCoupon) -> dict[str, int | None]:
    """The coupon still owed to each account; None where the amount is not known yet."""
    try:
        return dict(coupon_books.unpaid(books, security, coupon))
    except Unknown:
        return dict.fromkeys(account for account in coupon.held if not coupon.has_paid(account))
