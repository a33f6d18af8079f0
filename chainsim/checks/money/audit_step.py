"""The types that the audit of money shares with its rules, and the names of the money checks.

The audit (``audit.py``) replays the chain against its own model of the market, the *books*. For
each receipt it makes an ``AuditStep``, and calls the ``Rule`` for the transaction's type. The rule
yields an ``Objection`` for each reason to refuse the transaction, and notes in the step the
*postings* (balance changes) that the receipt must have. A *partition* is the free, reserved, frozen
or pledged part of a balance.
"""

from collections.abc import Callable, Iterable, Iterator
from datetime import date
from fractions import Fraction
from typing import Any, Final, NamedTuple

from chainsim.checks.base import Check, Text, Words
from chainsim.checks.money.books import PARTITIONS, Books
from chainsim.checks.money.entries import Cum, Income
from chainsim.trace.records import Record
from nodes.ledger.transactions import Body
from nodes.ledger.values.receipts import Receipt
from nodes.ledger.values.records import BalanceKey, Series

AUCTIONS: Final = "auctions"
AUTHORITY: Final = "authority"
CONSENT: Final = "consent"
COUPONS: Final = "coupons"
DVP: Final = "delivery-versus-payment"
ELIGIBILITY: Final = "eligibility"
ENTITLEMENTS: Final = "entitlements"
OFFERS: Final = "offers"
PROGRAMME_CAP: Final = "programme-cap"
REFUSALS: Final = "no-wrongful-refusal"
REGISTERS: Final = "registers"
RESTRAINTS: Final = "restraints"
SECURITIES: Final = "securities"


class Objection(Text):
    """A reason to refuse a transaction, and the property that its success would violate."""

    def __init__(self, check: str, template: str, *arguments: object, category: str = "") -> None:
        super().__init__(template, *arguments)
        self.check, self.category = check, category


UNDECIDED: Final = Objection("", "")
"""Yielded where the audit can't tell whether a transaction should succeed; either result passes."""

type Objections = Iterator[Objection]
type Rule = Callable[[AuditStep, Any], Iterable[Objection]]


class Delivery(NamedTuple):
    """Securities that change hands in an issue, trade or buy-back. An issue has "" as its seller,
    and a buy-back as its buyer."""

    terms: Series
    """The terms on which the deal was priced."""
    seller: str
    buyer: str
    face: int
    due: date
    cum: Cum
    """Identifies the first coupon that goes to the buyer (who buys "cum" that coupon)."""
    cash: int = 0
    clean: Fraction | None = None
    """The price of a minor unit without interest; None if the sides set the cash themselves."""
    is_price_day_known: bool = True
    """False if the trade named no settlement date, so that ``due`` is merely the day of acceptance
    and may not be the day for which the price was agreed."""
    taken: tuple[tuple[date, int], ...] = ()
    """(day, units) for each redemption that took a part of ``face`` before the delivery."""

    def face_at(self, day: date) -> int:
        """The part of ``face`` that was not yet redeemed at the close of ``day``."""
        return self.face - sum(units for taken_on, units in self.taken if taken_on <= day)


class AuditStep:
    """The audit's working state for one receipt: the postings and results expected on success."""

    __slots__ = (
        "allotted",
        "body",
        "books",
        "deliveries",
        "ended_holds",
        "expected",
        "income",
        "judged_by",
        "receipt",
        "released",
        "results",
        "sender",
        "signers",
        "succeeded",
        "unit_cents",
        "whole_receipt",
    )

    def __init__(
        self, books: Books, receipt: Receipt, body: Body | None, whole: Receipt | None = None
    ) -> None:
        self.books: Final = books
        self.receipt: Final = receipt
        self.whole_receipt: Final = whole or receipt
        """The block's own receipt, by which readers of the books find its income and credit.
        ``receipt`` may be a copy without the postings of contracts."""
        self.body: Final = body
        self.sender: Final = receipt.client
        self.succeeded: Final = receipt.code == "OK"
        """Whether the transaction succeeded; only then do the audit's rules change the books."""
        self.signers: tuple[str, ...] = ()
        """The parties that co-signed with a valid key."""
        self.expected: Final[dict[BalanceKey, int]] = {}
        """The expected change of each balance, by (account, asset, partition)."""
        self.released: tuple[str, ...] = ()
        """The trades that the transaction ends without settlement, or would end if it succeeded."""
        self.ended_holds: tuple[int, ...] = ()
        """Likewise, the numbers of the contracts' holds that it ends."""
        self.judged_by = ""
        """The check to blame if the receipt's postings differ from ``expected``. If empty, it is
        the check to which the rule belongs."""
        self.results: Final[dict[str, object]] = {}
        """Entries that the receipt's data must have; money is an ``Amount``."""
        self.unit_cents: Fraction | int = 0
        """The value in US cents of one minor unit that the transaction issues."""
        self.income: Final[list[Income]] = []
        self.deliveries: Final[list[Delivery]] = []
        self.allotted: Final[list[tuple[int, int]]] = []
        """(face value ordered, face value allotted) for each order of a fixed-price offer. An
        allotment is listed even if it then failed to settle."""

    def balance(self, account: str, asset: str, partition: str = "free") -> int:
        """A balance after the postings expected so far."""
        key = (account, asset, partition)
        return self.books.balances.get(key, 0) + self.expected.get(key, 0)

    def held(self, account: str, asset: str) -> int:
        """An account's total of ``asset`` in all partitions after the expected postings."""
        return sum(self.balance(account, asset, partition) for partition in PARTITIONS)

    def post(self, account: str, asset: str, delta: int, partition: str = "free") -> None:
        """Add ``delta`` to the balance change that the receipt is expected to contain."""
        key = (account, asset, partition)
        self.expected[key] = self.expected.get(key, 0) + delta

    def pay(self, source: str, target: str, asset: str, amount: int) -> None:
        """Expect a movement between the free balances of two accounts."""
        self.post(source, asset, -amount)
        self.post(target, asset, amount)

    def shift(self, account: str, asset: str, amount: int, source: str, target: str) -> None:
        """Expect ``amount`` to move within one account, such as from free to reserved."""
        self.post(account, asset, -amount, source)
        self.post(account, asset, amount, target)


class MoneyProperty(Check):
    """Base class of the checks whose findings come from ``audit.Audit``."""

    kind = "money"
    subscribes: tuple[type[Record], ...] = ()
    books: Books
    """Set by the audit, unless the chain has no genesis."""

    def on_postings(self, step: AuditStep) -> Iterable[Words]:
        """Describe each invariant that is broken once a receipt's balance changes are applied."""
        return ()

    def unjudged(self) -> str:
        """Explain why the check had nothing to judge."""
        return "a chain without a genesis" if self.context.genesis is None else super().unjudged()
