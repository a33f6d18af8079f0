"""Builds the rows of the table of settlements for an issuer's coupons and redemptions.

Both paid and outstanding ones get rows. ``Books`` is the money checks' copy of the ledger's state.
Coupons are numbered from 1, and the number 0 stands for the redemption. A row is a ``Movement``,
and covers one coupon or redemption with the amounts of all its holders.

The contract of a series may *declare* further incomes and redemptions. They get the rows of coupons
and redemptions, under their ``coupon_number``, and are outstanding from their declaration on.
"""

from collections import Counter, defaultdict
from collections.abc import Iterable, Iterator, Mapping
from datetime import date

from msgspec.structs import replace
from sortedcontainers import SortedDict

from chainsim.checks.money import coupon_books, taxes
from chainsim.checks.money.books import Books, Unknown
from chainsim.checks.money.declared import still_owed
from chainsim.checks.money.entries import DueCoupon, Income, Security
from chainsim.results.tables.settlements.movement import Due, Goods, Leg, Movement, Payout
from chainsim.results.tables.settlements.rows import deals
from chainsim.results.values.money.obligations import DECLARED_PREFIX
from chainsim.support.text.amounts import unit_of
from nodes.ledger.instruments.schedule import CouponDate, payment_day, redemption_day, schedule
from nodes.ledger.values.contract_records import COUPON_NUMBERS, Declared
from nodes.ledger.values.receipts import Receipt


def paid(books: Books, income: Iterable[Income]) -> Iterator[Movement]:
    """Yields one row for each coupon or redemption among the payments of one transaction."""
    by_number: dict[int, list[Income]] = defaultdict(list)
    for payment in income:
        by_number[payment.number].append(payment)
    for number, payments in by_number.items():
        security = books.securities[payments[0].series]
        gross, taxed, retained = Counter[str](), Counter[str](), Counter[str]()
        units, cash_accounts = Counter[str](), {}
        for payment in payments:
            gross[payment.payee] += payment.gross
            if payment.units:
                units[payment.payee] += payment.units
            if payment.tax:
                taxed[payment.payee] += payment.tax
            if payment.credited != payment.payee:
                cash_accounts[payment.payee] = payment.credited
                retained[payment.payee] += payment.retained
        payout = Payout(_tax_account(security), taxed, cash_accounts, retained)
        row = _obligation(books, security, number, gross, payout)
        yield _taking(row, security, units) if row.is_declared else row


def is_payment(books: Books, income: Income) -> bool:
    """Whether an income gets a row: it pays cash, or is a holder's part of a redemption that is
    declared without any."""
    if income.gross:
        return True
    security = books.securities[income.series]
    declared = security.declared.get(income.number - COUPON_NUMBERS)
    return bool(declared and declared.is_without_cash)


def written_off_holdings(books: Books, series: str, receipt: Receipt) -> Iterator[Movement]:
    """Yields the issuer's own holdings that a redemption destroys without paying for them."""
    security = books.securities.get(series)
    for posting in receipt.postings:
        if security and posting.asset == series and books.is_issuers(security, posting.account):
            yield deals.immediate(books, "burn", Leg(posting.account, "", series, -posting.delta))


def unpaid_burns(
    books: Books, series: str, receipt: Receipt, rows: Iterable[Movement]
) -> Iterator[Movement]:
    """Yields the units that a PAY_DUE destroys besides those of its ``rows``: the issuer's own, and
    those whose cash rounds to zero."""
    burnt = Counter[str]()
    for posting in receipt.postings:
        if posting.asset == series:
            burnt[posting.account] -= posting.delta
    for row in rows:
        burnt.subtract(row.goods.quantities)
    for account, units in (+burnt).items():
        yield deals.immediate(books, "burn", Leg(account, "", series, units))


def reference_of(declared: Declared) -> str:
    """The reference of a declared payment's rows, which no coupon's number can equal."""
    return f"{DECLARED_PREFIX}{declared.number}"


def outstanding_payouts(books: Books, today: date) -> Iterator[Movement]:
    """The coupons and redemptions that are payable by ``today`` or declared, and are not paid."""
    for security in books.securities.values():
        declared = _unpaid_declared(books, security)
        for dates in schedule(security.terms, books.closed):
            if dates.payment_date > today:
                break
            coupon = security.coupons.get(dates.number) or _unrecorded(books, security, dates)
            if coupon is not None and not coupon.is_over:
                owed = _entitlements(books, security, coupon)
                yield _unpaid(books, security, dates.number, owed, taxable=owed)
        yield from declared
        if (day := redemption_day(security.terms, books.closed)) <= today:
            left = Counter(_holdings(books, security)) - _taken(declared, day)
            # The taxable income of a redemption at maturity is the discount on the face value.
            discounts = {account: books.discounts[account, security.terms.id] for account in left}
            yield _unpaid(books, security, 0, dict(left), discounts)


def _unpaid_declared(books: Books, security: Security) -> list[Movement]:
    """The rows of a series' unpaid declared payments. Each assumes that the redemptions before it
    are made, so that no unit is owed for twice."""
    rows: list[Movement] = []
    for declared in security.unpaid:
        taken = _taken(rows, declared.record or declared.due)
        owed = list(still_owed(books, security, declared, taken))
        gross = {
            owing.account: owing.gross for owing in owed if owing.gross or declared.is_without_cash
        }
        taxable = {owing.account: owing.taxable for owing in owed}
        row = _unpaid(books, security, declared.coupon_number, gross, taxable)
        units = {owing.account: owing.units for owing in owed if owing.units}
        rows.append(_taking(row, security, units))
    return rows


def _taken(rows: Iterable[Movement], day: date) -> Counter[str]:
    """The units of each account that the redemptions among ``rows`` are to take by ``day``."""
    taken = Counter[str]()
    for row in rows:
        if row.due.date and row.due.date <= day:
            taken.update(row.goods.quantities)
    return taken


def _taking(row: Movement, security: Security, units: Mapping[str, int]) -> Movement:
    """A declared payment's row with the ``units`` that it redeems, if any."""
    return replace(row, goods=Goods(units, unit_of(security.terms))) if units else row


def _unpaid(
    books: Books,
    security: Security,
    number: int,
    amounts: Mapping[str, int | None],
    taxable: Mapping[str, int | None],
) -> Movement:
    """The row of an unpaid coupon or redemption, with the tax that its payment would withhold."""
    series, taxed, cash_accounts = security.terms, {}, {}
    for account in filter(books.accounts.__contains__, amounts):
        if series.tax and (income := taxable[account]):
            taxed[account] = taxes.owed(books, series, account, income)
        if (credited := books.paid_into(account)) != account:
            cash_accounts[account] = credited
    payout = Payout(_tax_account(security), taxed, cash_accounts)
    return _obligation(books, security, number, amounts, payout)


def _obligation(
    books: Books, security: Security, number: int, amounts: Mapping[str, int | None], payout: Payout
) -> Movement:
    """The row of the coupon with this number or, for 0, of the redemption."""
    series, declared = security.terms, security.declared.get(number - COUPON_NUMBERS)
    # The payment day under the current calendar, and under the one that first gave it. They differ
    # if a holiday was announced during the run.
    if declared:
        day, original_day = payment_day(declared.due, books.closed), declared.due
        is_coupon, reference = declared.kind == "income", reference_of(declared)
    else:
        day, original_day = (
            schedule(series, closed)[number - 1].payment_date
            if number
            else redemption_day(series, closed)
            for closed in (books.closed, books.genesis.closed)
        )
        is_coupon, reference = number > 0, str(number or "")
    return Movement(
        kind="coupon" if is_coupon else "redemption",
        series=series.id,
        reference=reference,
        is_declared=declared is not None,
        debtor=series.issuer_account,
        amounts=amounts,
        currency="" if declared and declared.is_without_cash else series.currency,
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
