"""A fast path for simulating a ledger without consensus: settles queued payments directly on the
state, without transactions, blocks or receipts.

Only *plain* payments may come this way: the caller knows that nothing can stop them except a lack
of cash, their deadline or a full queue. A *holding* is an (account, asset) pair. The queue's
capacity is limited for each party, and for all customers of one custodian (a *firm*) together.
Trades that wait for cash count against these limits too, but only a real block settles them.

Balances and waiting payments are kept in a write-back cache. Call ``store`` before the ledger
executes a block or is read, and ``load`` after the block.
"""

from collections import Counter, defaultdict
from collections.abc import Iterable
from typing import Final

import msgspec
from msgspec.structs import replace

from nodes.ledger.queues import queue_rules
from nodes.ledger.queues.payment_lines import Holding
from nodes.ledger.queues.queue_rules import QueueRules
from nodes.ledger.rules import RuleSet
from nodes.ledger.store.kinds import BALANCE, PARTY, PAYMENT, QUEUE, QUEUE_SHARE, RULES_VERSION, Key
from nodes.ledger.store.state import State
from nodes.ledger.values.codes import Refused
from nodes.ledger.values.market_records import Arrival, Lot, Payment, QueueCount
from nodes.ledger.values.receipts import PAYMENT_EXPIRE, PAYMENT_SETTLE, Receipt
from nodes.ledger.values.records import NO_BALANCE
from nodes.ledger.versions import RULES_V1


class PlainPayment(msgspec.Struct, frozen=True, gc=False):
    """An order to pay ``amount`` from one holding to another of the same currency."""

    id: str
    payer: str
    source: Holding
    target: Holding
    amount: int
    deadline_us: int | None
    is_urgent: bool


class _Balances(dict[Holding, int]):
    """Free balances, each read from the state when it is first needed."""

    def __init__(self, state: State) -> None:
        self._values: Final = state.values

    def __missing__(self, holding: Holding) -> int:
        free = self[holding] = (self._values.get((BALANCE, *holding)) or NO_BALANCE).free
        return free


class PlainPayments[Order: PlainPayment]:
    """The ledger's payment queue, cached outside its state. This requires that the state has no
    Merkle roots, that the ledger is never paused, and that all queued payments are entered here."""

    def __init__(self, state: State) -> None:
        self._state: Final = state
        self._rules: Final = QueueRules()
        self.free: Final[dict[Holding, int]] = _Balances(state)
        """The current free balances of the holdings that were used since the last ``store``."""
        self.waiting: Final[dict[str, tuple[Order, Payment]]] = {}
        """The queued payments with their records, by id."""
        self._unstored: Final[dict[str, Payment | None]] = {}
        """Pending writes: payment id -> its new record, or None to delete the stored one."""
        self._counts: Final = defaultdict[str, int](int)
        """The number of waiting payments and matched trades of each party."""
        self._share_changes: Final = Counter[str]()
        """By firm: the queue places that its customers took or freed since the last ``store``."""
        self._total = 0
        """The number of waiting payments and matched trades of all parties."""
        self._entered = 0
        """The number of payments that have entered the queue so far; it numbers their arrivals."""

    def has_room(self, party: str, earlier: int) -> bool:
        """Whether the queue would take a party's payment if ``earlier`` others of its payments were
        entered first."""
        try:
            self._check_queue_capacity(party, earlier)
        except Refused:
            return False
        return True

    def enter(self, order: Order, time_us: int, is_last: bool) -> bool:
        """Queue a payment, or raise ``Refused``. The last payment of a block (``is_last``) may be
        paid at once instead of queued; return whether it was."""
        rules = self._rules
        rules.check_deadline(order.deadline_us, time_us)
        self._check_queue_capacity(order.payer, 0)
        self._entered += 1
        free = self.free[order.source]
        if is_last and rules.settles_at_once(order.source, order.amount, free):
            self.free[order.source] = free - order.amount
            self.free[order.target] += order.amount
            if self.waiting:
                rules.fund(order.target, self.free[order.target])
            return True
        self._count(order.payer, 1)
        payment = Payment(
            id=order.id,
            payer=order.payer,
            lot=Lot(order.source[0], *order.target, order.amount),
            arrival=Arrival(self._entered, time_us),
            deadline_us=order.deadline_us,
            urgent=order.is_urgent or msgspec.UNSET,
        )
        self.waiting[order.id] = order, payment
        self._unstored[order.id] = payment
        rules.add(payment, free)
        return False

    def book(self, holding: Holding, change: int) -> None:
        """Change a balance for a reason other than a queued payment. The next ``settle`` retries
        the payments that this may fund."""
        self.free[holding] += change
        self._rules.fund(holding, self.free[holding])

    def settle(self, time_us: int) -> tuple[list[Order], list[Order]]:
        """End a block; return the payments that expire, and those that settle."""
        rules = self._rules
        overdue = rules.overdue(time_us)
        expired = list(map(self._finish, overdue)) if overdue else []
        # `rules.fund` marks a holding as "woken" if its new balance may cover a waiting payment.
        if not rules.woken:
            return expired, []
        free = self.free
        settled = list(map(self._finish, rules.settleable(free.__getitem__)))
        for order in settled:
            free[order.source] -= order.amount
            free[order.target] += order.amount
        for order in settled:
            rules.fund(order.source, free[order.source])
            rules.fund(order.target, free[order.target])
        rules.woken.clear()
        return expired, settled

    def may_fund_trade(self, settled: Iterable[Order]) -> bool:
        """Whether these payments may have funded a waiting trade, so that a real block is
        needed."""
        # Everything that waits is a payment, so there is no trade to fund.
        if self._total == len(self.waiting):
            return False
        # The agenda is the ledger's index of the waiting trades, by the balances that they need.
        agenda = self._state.agenda
        if agenda is None or agenda.has_awake_trades:
            return True
        for order in settled:
            for holding in (order.source, order.target):
                if agenda.would_wake((BALANCE, *holding), self.free[holding]):
                    return True
        return False

    def next_expiry_us(self) -> int | None:
        """The earliest deadline of a trade. The first block after it must be a real one."""
        return self._state.first_deadline_us

    def store(self) -> None:
        """Write the balances and the queue to the state."""
        values = self._state.values
        changes: dict[Key, object] = {}
        for (account, asset), free in self.free.items():
            balance = values.get((BALANCE, account, asset)) or NO_BALANCE
            if balance.free != free:
                changes[BALANCE, account, asset] = replace(balance, free=free)
        for id_, payment in self._unstored.items():
            changes[PAYMENT, id_] = payment
            payer = (payment or values[PAYMENT, id_]).payer
            count = values.get((QUEUE, payer)) or QueueCount()
            changes[QUEUE, payer] = replace(count, waiting=self._counts[payer])
        for firm, places in self._share_changes.items():
            if places:
                share = (values.get((QUEUE_SHARE, firm)) or 0) + places
                changes[QUEUE_SHARE, firm] = share or None
        self._share_changes.clear()
        changes[QUEUE,] = QueueCount(self._entered, self._total)
        self._state.adopt(changes, self._state.tree)
        self.free.clear()
        self._unstored.clear()

    def load(self, receipts: Iterable[Receipt]) -> tuple[list[Order], list[Order]]:
        """Update the cache from the receipts of a block that the ledger has executed. Return the
        payments that expired, and those that settled."""
        ended: dict[str, list[Order]] = {PAYMENT_EXPIRE: [], PAYMENT_SETTLE: []}
        parties = {party for party, count in self._counts.items() if count}
        self.free.clear()
        for receipt in receipts:
            parties.add(receipt.client)
            if receipt.type in ended:
                order, payment = self.waiting.pop(dict(receipt.data)["payment"])
                self._rules.remove(payment)
                ended[receipt.type].append(order)
            for posting in receipt.postings:
                holding = posting.account, posting.asset
                self._rules.fund(holding, self.free[holding])
        values = self._state.values
        for party in parties:
            self._counts[party] = (values.get((QUEUE, party)) or QueueCount()).waiting
        self._entered = values[QUEUE,].entered
        self._total = values[QUEUE,].waiting
        return ended[PAYMENT_EXPIRE], ended[PAYMENT_SETTLE]

    def _check_queue_capacity(self, party: str, earlier: int) -> None:
        total = self._total + earlier
        self._rules.check_room(party, self._counts[party] + earlier, total)
        # A firm can't be at its limit while the whole queue is shorter, so skip the look-up then.
        if total >= queue_rules.MAX_WAITING_PER_CUSTODIAN and (firm := self._firm_of(party)):
            stored = self._state.values.get((QUEUE_SHARE, firm)) or 0
            self._rules.check_share(firm, stored + self._share_changes[firm] + earlier, total)

    def _firm_of(self, party: str) -> str:
        """The firm to whose share of the queue a party's payments count; empty if there is none."""
        values = self._state.values
        known = values.get((PARTY, party))
        if known is None or not known.custodian:
            return ""
        rules = RuleSet(values.get(RULES_VERSION) or RULES_V1)
        return known.custodian if rules.queue_shares else ""

    def _count(self, party: str, places: int) -> None:
        self._total += places
        self._counts[party] += places
        if firm := self._firm_of(party):
            self._share_changes[firm] += places

    def _finish(self, payment: Payment) -> Order:
        self._rules.remove(payment)
        self._count(payment.payer, -1)
        # A payment that the state never saw is simply forgotten; a stored one must be deleted.
        if self._unstored.pop(payment.id, None) is None:
            self._unstored[payment.id] = None
        return self.waiting.pop(payment.id)[0]
