"""Each account gets each coupon once, and the issuer pays exactly what the accounts get.

Coupons are declared once and then paid, in order and not before their payment day (ledger invariant
6). This module examines the postings (balance changes) of each COUPON_PAY receipt.
``entitlements.py`` tests the order and the day, and whether each amount is right.
"""

from collections import Counter
from collections.abc import Iterator

from chainsim.checks.base import Text, Words
from chainsim.checks.context import CheckContext
from chainsim.checks.money.audit_step import COUPONS, AuditStep, MoneyProperty
from nodes.ledger.transactions import CouponPay


class Coupons(MoneyProperty):
    """Checks that each account is paid a coupon at most once, and only by the issuer."""

    name = COUPONS
    phrase = "interest was paid wrongly"

    def __init__(self, context: CheckContext) -> None:
        super().__init__(context)
        self._paid: dict[tuple[str, int], set[str]] = {}
        """(series, coupon number) -> the accounts that have been paid."""

    def on_postings(self, step: AuditStep) -> Iterator[Words]:
        body = step.body
        if not isinstance(body, CouponPay) or body.series not in self.books.securities:
            return
        series = self.books.securities[body.series].terms
        credited, debit = Counter[str](), 0
        for posting in step.receipt.postings:
            if posting.delta > 0:
                credited[posting.account] += posting.delta
            elif (posting.account, posting.partition) == (series.issuer_account, "free"):
                debit -= posting.delta
            elif (posting.account, posting.partition) == (series.issuer_account, "reserved"):
                credited[posting.account] += posting.delta  # A hold ends, which pays nobody.
            else:
                what = "took {} from {}"
                yield Text(what, self.shown(-posting.delta, posting.asset), posting.account)
        if debit != credited.total():
            taken, given = (
                self.shown(minor, series.currency) for minor in (debit, credited.total())
            )
            yield Text("debits the issuer by {} and pays {}", taken, given)
        # Work out which holders were paid. Withheld tax goes to an account that isn't one of them.
        if series.tax:
            withheld = sum(income.tax for income in step.income)
            credited -= Counter({series.tax.account: withheld})
        # A holder's coupon may go to a cash account that it shares with others. Move each such
        # credit back to the securities account (``payee``) that earned it.
        for income in step.income:
            free = min(credited[income.credited], income.gross - income.tax - income.retained)
            credited[income.credited] -= free
            credited[income.payee] += free
        credited = +credited  # drops the accounts that are left with nothing
        paid = self._paid.setdefault((body.series, body.number), set())
        for account in sorted(paid.intersection(credited)):
            yield Text("coupon {} of {} pays {} again", body.number, body.series, account)
        paid.update(credited)

    def empty(self) -> str:
        return "" if self._paid else "no coupon was paid"

    def held(self) -> str:
        payments = sum(map(len, self._paid.values()))
        return f"{payments:,} payments of {len(self._paid):,} coupons, none repeated"
