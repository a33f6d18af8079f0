"""Keeps queued payments by payer, so that netting retries only those that may now settle.

A *line* is the queue of one account in one asset. A payment's *turn* is its sort key in the line:
urgent ones first, then by arrival. Netting (``netting.resolve``) finds the payments that can settle
together, but running it on the whole queue in every block would be slow.

After a block's netting, no set of the remaining payments can settle. So any set that can settle
later must include a payment for which something has changed. Such a payment is *woken*: it is new,
it is no longer forbidden, an earlier one in its line was removed, or its payer got more cash.

Every other payer in that set must receive money from a woken payment, directly or through others.
Otherwise its payments could have settled before. So ``candidates`` follows the money from the woken
payments, and netting needs to look only at the lines that it reaches.
"""

from bisect import bisect_left, insort
from collections import defaultdict, deque
from collections.abc import Iterable, Iterator
from itertools import islice
from operator import itemgetter
from typing import Final

from nodes.ledger.values.market_records import Payment, Turn

type Holding = tuple[str, str]
"""(account, asset)."""

_FIRST_TURN: Final[Turn] = (False, 0)
"""A turn before that of any payment."""


class _Line:
    """The queued payments from one account in one asset, sorted by turn."""

    __slots__ = ("dropped", "entries", "free", "left", "spare")

    def __init__(self) -> None:
        self.entries: Final[list[tuple[Turn, int, _Line, Payment]]] = []
        """(turn, amount, the payee's line, payment)."""
        self.free = 0
        """The payer's free balance."""
        self.left = 0
        """The payer's free balance if all queued payments of all payers settled."""
        self.dropped = 0
        """During a search: the number of payments at the end of the line that are ruled out."""
        self.spare = 0
        """During a search: the net effect on ``left`` of all payments that are ruled out."""

    def kept(self) -> Iterator[tuple[Turn, int, _Line, Payment]]:
        """The entries that the current search has not ruled out."""
        return islice(self.entries, len(self.entries) - self.dropped)

    def can_pay(self, turn: Turn) -> bool:
        """Whether the line still has a payment at ``turn`` or later that is not ruled out."""
        # ``~n`` is ``-n - 1``: the index of the last payment that is not ruled out.
        return self.dropped < len(self.entries) and self.entries[~self.dropped][0] >= turn

    def drop(self, payees: set[_Line]) -> None:
        """Rule out the payer's last payments until it isn't overdrawn. Their payees lose that money
        and may be overdrawn in turn, so add them to ``payees``."""
        entries, dropped, balance = self.entries, self.dropped, self.left + self.spare
        while balance < 0:
            dropped += 1
            _, amount, payee, _ = entries[-dropped]
            balance += amount
            payee.spare -= amount
            payees.add(payee)
        self.dropped, self.spare = dropped, balance - self.left


class PaymentLines:
    """Each payer's queued payments, and which of them are to be retried."""

    def __init__(self) -> None:
        self.woken: Final[dict[Holding, Turn]] = {}
        """For each payer, the turn from which its payments are to be retried."""
        self._lines: Final = defaultdict[Holding, _Line](_Line)

    def add(self, payment: Payment, free: int) -> None:
        """Queue a payment, whose payer has the balance ``free``."""
        lot = payment.lot
        line, payee = self._lines[lot.source, lot.asset], self._lines[lot.target, lot.asset]
        self.fund((lot.source, lot.asset), free)
        entry = (payment.turn, lot.amount, payee, payment)
        insort(line.entries, entry, key=itemgetter(0))
        line.left -= lot.amount
        payee.left += lot.amount
        self.wake(payment)

    def remove(self, payment: Payment) -> None:
        """Forget a payment that has ended."""
        line = self._lines[payment.lot.source, payment.lot.asset]
        _, amount, payee, _ = line.entries.pop(bisect_left(line.entries, (payment.turn,)))
        line.left += amount
        payee.left -= amount
        self.wake(payment)

    def fund(self, holding: Holding, free: int) -> None:
        """Record a holding's free balance; if it has risen, its payments are retried."""
        line = self._lines.get(holding)
        if line is not None:
            if line.entries and free > line.free:
                self.woken[holding] = _FIRST_TURN
            line.free, line.left = free, line.left + free - line.free

    def wake(self, payment: Payment) -> None:
        """Mark a payment, and the later ones of its payer, to be retried."""
        payer = (payment.lot.source, payment.lot.asset)
        turn = payment.turn
        self.woken[payer] = min(turn, self.woken.get(payer, turn))

    def candidates(self) -> list[Payment]:
        """Return the payments that netting must try, sorted by turn. They include every payment
        that can settle."""
        reached: set[_Line] = set()
        touched: set[_Line] = set()
        for payer, turn in sorted(self.woken.items(), key=itemgetter(1), reverse=True):
            reached.update(_downstream(self._lines[payer], turn, reached, touched))
        entries = sorted(entry for line in reached for entry in line.kept())
        # Undo the search's marks, so that the next search starts clean.
        for line in touched:
            line.dropped = line.spare = 0
        return [payment for _, _, _, payment in entries]


def _downstream(start: _Line, turn: Turn, known: set[_Line], touched: set[_Line]) -> set[_Line]:
    """Return ``start`` and the lines that it pays into, directly or not, except those in ``known``.
    Return an empty set if ``start`` can't fund its payments up to ``turn``.

    On the way, rule out unfunded payments as ``netting.resolve`` does, and add each changed line to
    ``touched``. In a gridlock, that usually ends the search long before it has visited all lines.
    """
    reached: set[_Line] = set()
    frontier: deque[Iterable[_Line]] = deque([[start]])
    while frontier:
        for line in frontier.popleft():
            if line in reached or line in known:
                continue
            reached.add(line)
            unchecked = {line}
            touched.add(line)
            while unchecked and start.can_pay(turn):
                payers, unchecked = unchecked, set()
                for payer in payers:
                    payer.drop(unchecked)
                touched.update(unchecked)
            if not start.can_pay(turn):
                return set()
            frontier.append(payee for _, _, payee, _ in line.kept())
    return reached
