"""Computes the withholding tax on coupons and redemptions, for the audit of money.

A coupon is taxed in full. A bill pays no coupon, so its *discount* (face value less issue price) is
taxed at redemption instead. The discount is recorded per holding, and moves with the bills.

The audit recomputes each transaction on ``Books``, its own copy of the ledger's state. Functions
that take an ``AuditStep`` note in it the balance changes (*postings*) that the transaction's
receipt must have. Rates ending in ``_e4`` are percentages scaled by 10,000.
"""

from collections import Counter
from collections.abc import Iterable
from fractions import Fraction
from typing import Final

from msgspec.structs import replace

from chainsim.checks.money import terms
from chainsim.checks.money.audit_step import SECURITIES, AuditStep, Objection, Objections
from chainsim.checks.money.books import Books, Unknown
from chainsim.checks.money.entries import Income
from nodes.ledger.conventions.terms import HolderRate
from nodes.ledger.transactions import TaxRateSet
from nodes.ledger.values.records import Series
from scenarios.values.money import Amount

MAX_HOLDERS: Final = 256
"""Maximum number of parties that may have their own tax rate for one series."""
OWED_BY_ISSUERS: Final = ("COUPON_PAY", "PAY_DUE", "REDEEM")
"""The transaction types in which an issuer pays its holders."""


def owed(books: Books, series: Series, account: str, income: int) -> int:
    """The tax on an account's income from a series."""
    if not series.tax:
        return 0
    holder = books.party(books.account(account).owner)
    by_country = {rate.country: rate.rate_e4 for rate in series.tax.countries}
    by_party = {rate.party: rate.rate_e4 for rate in series.tax.holders or ()}
    rate_e4 = by_party.get(holder.id, by_country.get(holder.country, series.tax.rate_e4))
    return terms.half_up(income * Fraction(rate_e4, terms.PAR_E4))


def set_rate(step: AuditStep, body: TaxRateSet) -> Objections:
    """Audit TAX_RATE_SET, which replaces any earlier rate of a registered party."""
    security, party = step.books.security(body.series), step.books.party(body.party).id
    series = security.terms
    if not series.terms or not series.tax:
        raise Unknown(f"{series.id} has no withholding tax")
    others = tuple(rate for rate in series.tax.holders or () if rate.party != party)
    if len(others) >= MAX_HOLDERS:
        yield Objection(SECURITIES, "{} other holders have a rate of their own", len(others))
    if step.succeeded:
        tax = replace(series.tax, holders=(*others, HolderRate(party, body.rate_e4)))
        security.terms = replace(series, terms=replace(series.terms, tax=tax))


def pay_income(
    step: AuditStep, series: Series, account: str, gross: int, number: int, frozen: int = 0
) -> int:
    """Note the postings that pay coupon ``number``, apart from its ``frozen`` part. Return what is
    left of that part after tax, which the caller posts itself."""
    tax = owed(step.books, series, account, gross)
    retained = net_of_tax(frozen, gross, tax)
    credit_holder(step, series, account, number, gross=gross, tax=tax, retained=retained)
    return retained


def credit_holder(
    step: AuditStep,
    series: Series,
    account: str,
    number: int,
    *,
    gross: int,
    tax: int,
    retained: int,
    units: int = 0,
) -> None:
    """Note the postings of a holder's coupon or redemption; ``Income`` explains the arguments.

    The tax goes to the tax account, and the rest to the holder. The caller posts ``retained``.
    """
    books, issuer = step.books, series.issuer_account
    if tax and series.tax:
        step.post(series.tax.account, series.currency, tax)
    # A *claim* is a coupon that is paid outside the regular payment, as to the buyer in a trade.
    is_claim = step.receipt.type not in OWED_BY_ISSUERS
    if tax and not is_claim:
        step.results[f"tax.{account}"] = Amount(tax, series.currency)
    free = gross - tax - retained
    credited = books.paid_into(account) if free else account
    step.post(credited, series.currency, free)
    step.income.append(
        Income(
            step.whole_receipt,
            series.id,
            number,
            issuer,
            account,
            gross,
            tax,
            is_claim,
            debited=issuer,
            credited=credited,
            retained=retained,
            units=units,
        )
    )


def net_of_tax(part: int, gross: int, tax: int) -> int:
    """A frozen part of a coupon, less its share of the tax."""
    if not tax:
        return part
    tax_on_part = -(-tax * part // gross)  # rounded up
    return part - tax_on_part


def issued(step: AuditStep, series: Series, account: str, face: int, cash: int) -> None:
    """Record the taxable discount (face value less price) of a bill issued to ``account``."""
    if step.succeeded and terms.is_discount_taxed(series) and face > cash:
        step.books.discounts[account, series.id] += face - cash


def burn_discount(books: Books, holding: tuple[str, str], held: int, parts: Iterable[int]) -> None:
    """Drop the discount of units that a redemption takes out of ``held``. It is rounded once for
    each of the ``parts`` of the balance that they leave."""
    for units in parts:
        if units and books.discounts[holding]:
            books.discounts[holding] -= books.discounts[holding] * units // held
        held -= units


def move_discounts(step: AuditStep) -> None:
    """Move discounts pro rata with the bills that a receipt moves. Call before it is posted."""
    books, changes = step.books, Counter[tuple[str, str]]()
    if books.discounts and step.receipt.type not in OWED_BY_ISSUERS:  # see ``burn_discount``
        for posting in step.receipt.postings:
            changes[posting.account, posting.asset] += posting.delta
    for (source, asset), delta in changes.items():
        if delta < 0 and books.discounts[source, asset]:
            debits = [
                -posting.delta
                for posting in step.receipt.postings
                if (posting.account, posting.asset) == (source, asset)
            ]
            # Units may leave both the free and the frozen balance, as in a forced transfer. The
            # discount is then rounded once for each of these debits.
            share, held = 0, books.held(source, asset)
            for units in debits if min(debits) > 0 else (-delta,):
                share += (books.discounts[source, asset] - share) * units // held
                held -= units
            books.discounts[source, asset] -= share
            for target in (key for key, gain in changes.items() if key[1] == asset and gain > 0):
                books.discounts[target] += share
