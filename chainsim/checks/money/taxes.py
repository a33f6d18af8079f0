"""Withholding tax, and the discount that each holding of a taxed bill carries."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable
from fractions import Fraction
from typing import Final

from msgspec.structs import replace

from chainsim.checks.money import terms
from chainsim.checks.money.books import Books, Unknown
from chainsim.checks.money.entries import Income
from chainsim.checks.money.step import SECURITIES, AuditStep, Objection, Objections
from nodes.ledger.conventions.terms import HolderRate
from nodes.ledger.transactions import TaxRateSet
from nodes.ledger.values.records import Series
from scenarios.values.money import Amount

MAX_HOLDERS: Final = 256


def owed(books: Books, series: Series, account: str, income: int) -> int:
    """The tax on an account's income from a series."""
    if not series.tax:
        return 0
    holder = books.party(books.account(account).owner)
    by_country = {it.country: it.rate_e4 for it in series.tax.countries}
    by_party = {it.party: it.rate_e4 for it in series.tax.holders or ()}
    rate_e4 = by_party.get(holder.id, by_country.get(holder.country, series.tax.rate_e4))
    return terms.half_up(income * Fraction(rate_e4, terms.PAR_E4))


def set_rate(step: AuditStep, body: TaxRateSet) -> Objections:
    """Follow TAX_RATE_SET, which replaces any earlier rate of a registered party."""
    security, party = step.books.security(body.series), step.books.party(body.party).id
    series = security.terms
    if not series.terms or not series.tax:
        raise Unknown(f"{series.id} has no withholding tax")
    kept = tuple(it for it in series.tax.holders or () if it.party != party)
    if len(kept) >= MAX_HOLDERS:
        yield Objection(SECURITIES, "{} other holders have a rate of their own", len(kept))
    if step.succeeded:
        tax = replace(series.tax, holders=(*kept, HolderRate(party, body.rate_e4)))
        security.terms = replace(series, terms=replace(series.terms, tax=tax))


def pay_income(
    step: AuditStep,
    series: Series,
    account: str,
    gross: int,
    number: int = 0,
    bound: Iterable[int] = (),
) -> int:
    """Expect the credits of coupon ``number`` (0: the redemption) to the tax account and to the
    holder, except for the frozen or reserved parts ``bound`` of ``gross``, which the caller posts.
    Record the payment as income, and return the tax."""
    books, issuer = step.books, series.issuer_account
    tax = owed(books, series, account, gross if number else books.discounts[account, series.id])
    if tax and series.tax:
        step.post(series.tax.account, series.currency, tax)
    is_claim = step.receipt.type not in ("COUPON_PAY", "REDEEM")
    if tax and not is_claim:
        step.results[f"tax.{account}"] = Amount(tax, series.currency)
    retained = sum(net_of(part, gross, tax) for part in bound)
    free = gross - tax - retained
    credited = books.paid_into(account) if free else account
    step.post(credited, series.currency, free)
    step.income.append(
        Income(
            step.receipt,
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
        )
    )
    return tax


def net_of(part: int, gross: int, tax: int) -> int:
    """A frozen or reserved part of a payment, less its share of the tax."""
    return part - -(-tax * part // gross) if tax else part


def issued(step: AuditStep, series: Series, account: str, face: int, cash: int) -> None:
    """Record the taxable discount (face value less price) of a bill issued to ``account``."""
    if step.succeeded and terms.taxes_discount(series) and face > cash:
        step.books.discounts[account, series.id] += face - cash


def follow_discounts(step: AuditStep) -> None:
    """Move discounts pro rata with the bills that a receipt moves. Call before it is posted."""
    books, changes = step.books, Counter[tuple[str, str]]()
    for posting in step.receipt.postings if books.discounts else ():
        changes[posting.account, posting.asset] += posting.delta
    for (source, asset), delta in changes.items():
        if delta < 0 and books.discounts[source, asset]:
            own = [
                -it.delta
                for it in step.receipt.postings
                if (it.account, it.asset) == (source, asset)
            ]
            # Units that leave two partitions, as in a forced transfer, are rounded once for each.
            share, held = 0, books.held(source, asset)
            for units in own if min(own) > 0 else (-delta,):
                share += (books.discounts[source, asset] - share) * units // held
                held -= units
            books.discounts[source, asset] -= share
            for target in (key for key, gain in changes.items() if key[1] == asset and gain > 0):
                books.discounts[target] += share
