"""The rules of the payment queue: which payments may enter it, which expire, and which settle.

A payment waits in the queue until its payer has the cash, or until it can be netted against others.
A *firm* is a bank or exchange, and its *customers* are the investors whose accounts it keeps.

The rules read no state and write no receipt. The ledger applies them to transactions, and the fast
path ``plain_payments`` applies them to payments that it settles without blocks.
"""

from collections.abc import Callable
from operator import attrgetter
from typing import Final

from sortedcontainers import SortedList

from nodes.ledger.queues import netting
from nodes.ledger.queues.payment_lines import Holding, PaymentLines
from nodes.ledger.values import details
from nodes.ledger.values.codes import E_CAP, E_DEADLINE, Refused
from nodes.ledger.values.market_records import Payment

MAX_WAITING: Final = 10_000
"""The most payments and matched trades that wait at once; it bounds the work of a block."""

MAX_WAITING_PER_PARTY: Final = 1_000

MAX_WAITING_PER_CUSTODIAN: Final = 5_000
"""The most queue entries of one firm's customers together, from rules version 8 on."""

OPEN_TO_CUSTOMERS: Final = 8_000
"""From rules version 8 on, the queue length at which customers are refused. The remaining places
are for firms, and no single firm can fill them."""


class QueueRules(PaymentLines):
    """The waiting payments, and every decision on them. The caller carries the decisions out, and
    reports the results with ``add``, ``remove`` and ``fund``."""

    def __init__(self) -> None:
        super().__init__()
        self._deadlines: Final[SortedList[tuple[int, str, Payment]]] = SortedList()
        self._first_deadline_us: int | None = None
        """A copy of the earliest deadline. Each block asks for it, and few change it."""

    @staticmethod
    def check_deadline(deadline_us: int | None, time_us: int) -> None:
        """Refuse a payment that arrives after its deadline."""
        if deadline_us is not None and deadline_us < time_us:
            raise Refused(E_DEADLINE, details.PAST_DEADLINE.text())

    @staticmethod
    def check_room(party: str, own: int, total: int) -> None:
        """Refuse a payment or trade if too many are waiting: the party's ``own``, or in total."""
        if own >= MAX_WAITING_PER_PARTY:
            raise Refused(
                E_CAP, f"{MAX_WAITING_PER_PARTY} payments and trades of {party} are waiting"
            )
        if total >= MAX_WAITING:
            raise Refused(E_CAP, f"{MAX_WAITING} payments and trades are waiting")

    @staticmethod
    def check_share(firm: str, share: int, total: int) -> None:
        """Refuse a customer's payment or trade if its firm's customers have too many waiting (their
        number is ``share``), or if the rest of the queue is reserved for firms."""
        if share >= MAX_WAITING_PER_CUSTODIAN:
            raise Refused(E_CAP, f"{share} payments and trades of {firm}'s customers are waiting")
        if total >= OPEN_TO_CUSTOMERS:
            raise Refused(
                E_CAP, f"{total} payments and trades are waiting; only firms may add more"
            )

    @staticmethod
    def is_overdue(payment: Payment, clock_us: int) -> bool:
        """Whether a payment's deadline has passed, on a clock that stands still during a pause."""
        deadline_us = payment.clock_us
        return deadline_us is not None and deadline_us < clock_us

    def add(self, payment: Payment, free: int) -> None:
        super().add(payment, free)
        if (deadline_us := payment.clock_us) is not None:
            self._deadlines.add((deadline_us, payment.id, payment))
            self._first_deadline_us = self._deadlines[0][0]

    def remove(self, payment: Payment) -> None:
        super().remove(payment)
        if (deadline_us := payment.clock_us) is not None:
            self._deadlines.remove((deadline_us, payment.id, payment))
            self._first_deadline_us = self._deadlines[0][0] if self._deadlines else None

    def overdue(self, clock_us: int) -> list[Payment]:
        """The payments that expire now, in order of arrival."""
        if self._first_deadline_us is None or clock_us < self._first_deadline_us:
            return []
        payments = []
        for _, _, payment in self._deadlines:
            if not self.is_overdue(payment, clock_us):
                break
            payments.append(payment)
        payments.sort(key=attrgetter("arrival"))
        return payments

    def settleable(
        self,
        free: Callable[[Holding], int],
        permitted: Callable[[list[Payment]], list[Payment]] = list,
    ) -> list[Payment]:
        """The payments that can settle together now, in queue order. ``free`` gives a payer's
        balance, and ``permitted`` removes the payments that a freeze, bar or licence blocks."""
        # Test the funds first, so that payments without cash needn't be checked for permission.
        # If one is then removed, others may have relied on its cash, so test the funds again.
        funded = _funded_payments(self.candidates(), free)
        allowed = permitted(funded)
        return funded if len(allowed) == len(funded) else _funded_payments(allowed, free)

    def settles_at_once(self, source: Holding, amount: int, free: int) -> bool:
        """Whether a permitted payment that comes last in its block is sure to settle: its payer has
        no other payment waiting, and needs no incoming cash."""
        line = self._lines.get(source)
        return amount <= free and not (line and line.entries)


def _funded_payments(payments: list[Payment], free: Callable[[Holding], int]) -> list[Payment]:
    """The payments that can settle together without an overdraft."""
    if not payments:
        return payments
    lots = [payment.lot for payment in payments]
    sources = dict.fromkeys((lot.source, lot.asset) for lot in lots)
    balances = {source: free(source) for source in sources}
    return [payments[index] for index in netting.resolve(lots, balances)]
