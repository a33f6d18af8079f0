"""The cash that each transaction moves equals the obligations that it settles.

An *obligation* is an amount that one account owes another, such as a coupon or the price of a
trade. Each receipt must move exactly the cash of the obligations that it settles, with any tax
going to the tax authority. A refund equals the reserved cash that is released. Only transfers,
seizures, minting and burning move cash without an obligation. Under versions 1 and 2 of the
ledger's rules, a difference is a note and no violation (nodes/ledger/README.md, "Obligations").

The code that lists a run's obligations calls ``SettledObligations.compare`` for each receipt.
"""

from collections import defaultdict
from collections.abc import Iterator
from typing import Final

from msgspec.structs import replace

from chainsim.checks.base import CheckResult, Text
from chainsim.checks.context import CheckContext, RunEnd
from chainsim.checks.money import terms
from chainsim.checks.money.audit_step import MoneyProperty
from chainsim.checks.results import label
from chainsim.trace.records import Executed
from nodes.ledger.transactions import types_with_trait
from nodes.ledger.values.receipts import NETTING, PAYMENT_SETTLE, Receipt

WITHOUT_OBLIGATION: Final = frozenset((*types_with_trait("payment"), "FORCED_TRANSFER"))
"""The transaction types that may move cash without an obligation."""

type Tally = defaultdict[tuple[str, str], int]
"""Minor units by (account, currency)."""


class Cash:
    """The cash movements expected from the obligations that one receipt settles."""

    def __init__(self) -> None:
        self.count = 0
        """The number of obligations."""
        self.moved: Final[Tally] = defaultdict(int)
        self.unreserved: Final[Tally] = defaultdict(int)
        """The cash that subscriptions had reserved, and that is paid or refunded."""
        self.is_legacy = False
        """Whether the deal was made before rules version 3, so that a difference is only noted."""

    def pay(self, debtor: str, creditor: str, currency: str, amount: int) -> None:
        self.moved[debtor, currency] -= amount
        self.moved[creditor, currency] += amount


class SettledObligations(MoneyProperty):
    """Checks that the cash in each receipt's postings equals the obligations that it settles."""

    name = "obligations"
    phrase = "the cash that moved differs from what was owed"

    def __init__(self, context: CheckContext) -> None:
        super().__init__(context)
        self._settled = 0
        self.excused: list[str] = []
        """The differences that are no violation, because ledger rules before version 3 apply."""
        self._open: tuple[Executed, Receipt, Cash] | None = None
        """A NETTING receipt that awaits its comparison. It posts the net cash of several queued
        payments, whose obligations follow in PAYMENT_SETTLE receipts."""

    def compare(self, record: Executed, receipt: Receipt, cash: Cash) -> None:
        """Check a successful receipt's postings against the cash of the obligations it settles."""
        self._settled += cash.count
        if receipt.type == PAYMENT_SETTLE and self._open:
            for key, amount in cash.moved.items():
                self._open[2].moved[key] += amount
            return
        self.catch_up()
        if receipt.type == NETTING:
            self._open = (record, receipt, cash)
        else:
            self._judge(record, receipt, cash)

    def catch_up(self) -> None:
        """Judge the last NETTING receipt, if one still awaits its comparison."""
        if self._open:
            self._judge(*self._open)
            self._open = None

    def at_end(self, end: RunEnd) -> None:
        self.catch_up()

    def _judge(self, record: Executed, receipt: Receipt, cash: Cash) -> None:
        if what := next(self._cash_differences(receipt, cash), ""):
            if self.books.rules.strict_outcomes and not cash.is_legacy:
                self.fail_at(record, Text("{} {}", label(receipt), what))
            else:
                self.excused.append(f"{label(receipt)} {what}")

    def _cash_differences(self, receipt: Receipt, cash: Cash) -> Iterator[str]:
        """Yield a description of each way in which the postings differ from the expected cash."""
        posted, currencies = Cash(), self.books.genesis.currencies
        for posting in receipt.postings:
            if posting.asset in currencies:
                posted.moved[posting.account, posting.asset] += posting.delta
                if posting.partition == "reserved":
                    posted.unreserved[posting.account, posting.asset] -= posting.delta
        for change in self.books.debt_changes:
            # Intraday credit creates cash, and its repayment destroys it, even in the midst of a
            # redemption. That cash is no part of any obligation, so leave it out.
            if change.receipt is receipt:
                posted.moved[change.account, change.currency] -= change.amount
        if receipt.type not in WITHOUT_OBLIGATION:
            for account, moved, owed in self._mismatched_accounts(posted.moved, cash.moved):
                yield f"changes the cash of {account} by {moved}, but its obligations by {owed}"
        # Only an offer's settlement must release exactly the expected reservations. Other receipts
        # may release more, as when an authority's order also cancels trades.
        if receipt.type != "OFFER_SETTLE":
            for key in list(posted.unreserved):
                posted.unreserved[key] = min(max(posted.unreserved[key], 0), cash.unreserved[key])
        for account, moved, owed in self._mismatched_accounts(posted.unreserved, cash.unreserved):
            yield f"releases {moved} of {account}, but its allotment and refund are {owed}"

    def _mismatched_accounts(self, posted: Tally, owed: Tally) -> Iterator[tuple[str, str, str]]:
        """Yield (account, posted amount, owed amount) for each account where the amounts differ."""
        for key in sorted(key for key in {*posted, *owed} if posted[key] != owed[key]):
            yield key[0], self.shown(posted[key], key[1]), self.shown(owed[key], key[1])

    def empty(self) -> str:
        """The reason why the check had nothing to judge; "" if it had something."""
        return "" if self._settled or self.excused else "no obligation was settled"

    def held(self) -> str:
        """The text for the summary if the check has passed."""
        if self.excused:
            return f"{self._settled:,} settled; {next(self._notes())}"
        return f"{self._settled:,} settled, each with exactly its cash"

    def result(self) -> CheckResult:
        notes = () if self.context.genesis is None else tuple(self._notes())
        return replace(super().result(), notes=notes)

    def _notes(self) -> Iterator[str]:
        if self.excused:
            more = f" (and {len(self.excused) - 1} more)" if len(self.excused) > 1 else ""
            yield f"under rules before version 3, {self.excused[0]}{more}"
        for id_, security in self.books.securities.items():
            if terms.term(security.terms, "coupon_type") == "floating":
                fixed = {fixing.number for fixing in terms.term(security.terms, "fixings")}
                if missing := [str(number) for number in security.coupons if number not in fixed]:
                    noun = "coupons" if len(missing) > 1 else "coupon"
                    coupons = f"{noun} {', '.join(missing)} of {id_}"
                    yield f"the rate fixing for {coupons} is missing, so the previous rate applies"
