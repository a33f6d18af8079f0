"""The fast path: a market whose plain payments need no transactions, blocks or receipts.

Payments keep the times that blocks would give them, but go straight to the rules of the queue. The
ledger executes a block only if that has another transaction, or may settle or expire a trade.
A payment also skips the dispatcher if it waits for no step, and no step can come to wait for it.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from heapq import heappush
from typing import Final, cast

import msgspec

from chainsim.results.spans import NEVER_US
from chainsim.runs.build import Simulation
from chainsim.simulation.dispatch.driver import drive
from chainsim.simulation.dispatch.interface import Netted, Note, Submit
from chainsim.simulation.dispatch.steps import Step
from chainsim.stress_testing.screening.market import Market, Waiting
from chainsim.stress_testing.screening.net_debits import NetDebits
from chainsim.stress_testing.screening.plain_plan import PlannedPayment
from chainsim.stress_testing.screening.schedule import Pace
from chainsim.text.moments import clock_of
from chainsim.trace import records
from consensus.messages import Request
from nodes.ledger.codes import OK, Refused
from nodes.ledger.plain_payments import PlainPayments

EXPIRED: Final = "EXPIRED"
QUEUED: Final = "QUEUED"
Fate = tuple[str, int | None]
"""A payment's state, and when it ended. The state is ``OK`` once it has settled, ``EXPIRED``, the
code of a refusal, ``QUEUED``, or empty while it is due and not yet executed."""


class _Ticket(msgspec.Struct, gc=False):
    """Stands for a payment's request in the pool, with the fields that the pool reads."""

    sender: str
    number: int
    operation: bytes
    digest: bytes
    payment: PlannedPayment
    padding: None = None


class FastMarket(Market):
    """A market that reports on its payments in ``fates``, and leaves them out of its tables."""

    def __init__(
        self, setup: Simulation, pace: Pace, payments: Mapping[int, PlannedPayment]
    ) -> None:
        super().__init__(setup, pace)
        self._payments: Final = payments
        self._logged = [step for step in self._steps if step.index not in payments]
        self._queue: Final[PlainPayments[PlannedPayment]] = self.ledger.plain_payments()
        self._debits: Final = NetDebits(self._audit, self._queue.free, payments.values())
        self._timetable: Final = clock_of(setup.scenario).timetable
        self._answer_us: Final = setup.world.settings.answer_us
        self._unawaited: Final = _unawaited(self._steps, payments, self._answer_us)
        self.fates: dict[int, Fate] = {}
        """The due payments by position, except those that ended during ``advance``."""
        self._offered: PlannedPayment | None = None
        """The payment that the dispatcher is about to submit."""
        self._open_steps: Final[list[Step]] = []
        """The steps other than payments that may be unfinished."""
        self._midnight_us = 0
        self._expiry_us = NEVER_US

    @property
    def is_quiet(self) -> bool:
        return super().is_quiet and not (self._waiting or self._pool)

    def run(self, until_us: int = NEVER_US) -> None:
        super().run(until_us)
        self._store()

    def advance(self, until_us: int) -> None:
        """Run without faults, and drop the fates that no later outage can change."""
        self.run(until_us)
        self.fates = {step: fate for step, fate in self.fates.items() if fate[1] is None}

    # Sending

    def _on_due(self, step: Step, next_us: int) -> None:
        payment = self._payments.get(step.index)
        if payment is None:
            self._store()
            if step.place:
                self._open_steps.append(step)
        elif self._unawaited[step.index] and self._send_directly(step, payment, next_us):
            return
        else:
            self.fates[step.index] = "", None
        super()._on_due(step, next_us)

    def _send_directly(self, step: Step, payment: PlannedPayment, next_us: int) -> bool:
        """Send a payment without the dispatcher, if that makes no difference; return whether so."""
        now_us = self.now_us
        client = step.client
        if not self._dispatcher.is_clear_for(now_us, client):
            return False
        ready_us = self._ready_us(client, now_us)
        block_us = self._block_from_us(ready_us)
        ahead = len(self._waiting) + len(self._pool)
        final_us = block_us + self._pace.links_us[client] + (self._pace.interval_us if ahead else 0)
        if final_us - now_us >= self._answer_us or ahead + 1 >= self._block_room:
            return False
        # The dispatcher may send a refused payment again, once an absent party's step is done.
        if self._open_steps and not self._queue.has_room(payment.payer, ahead):
            return False
        if not ahead and block_us < next_us:  # it is alone in its block
            self.now_us = self._block_us = block_us
            self._pool.pass_turn(payment.payer)
            self._execute_payments((payment,), (), ())
        else:
            self.fates[step.index] = "", None
            self._numbers[client] += 1
            ticket = self._ticket(payment, self._numbers[client])
            heappush(self._waiting, Waiting(ready_us, next(self._order), ticket))
        return True

    def note(self, record: Note) -> None:
        payment = None if record.step is msgspec.UNSET else self._payments.get(record.step)
        if isinstance(record, records.Offered):
            self._offered = payment
        if payment is None:
            super().note(record)

    def _request(self, order: Submit, number: int) -> Request:
        if self._offered is None:
            return super()._request(order, number)
        return self._ticket(self._offered, number)

    def _ticket(self, payment: PlannedPayment, number: int) -> Request:
        operation = self._steps[payment.step].plan.operation
        ticket = _Ticket(payment.payer, number, operation, payment.id.encode(), payment)
        return cast("Request", ticket)

    # Executing

    def _execute(self, requests: tuple[Request, ...]) -> None:
        tickets = []
        others = []
        for request in cast("Sequence[Request | _Ticket]", requests):
            if isinstance(request, _Ticket):
                tickets.append(request)
            else:
                others.append(request)
        dispatched = [each for each in tickets if self._steps[each.payment.step].state == "sent"]
        self._execute_payments([each.payment for each in tickets], dispatched, tuple(others))

    def _execute_payments(
        self,
        payments: Sequence[PlannedPayment],
        dispatched: Sequence[_Ticket],
        others: tuple[Request, ...],
    ) -> None:
        """Execute a block of payments, of which some were ``dispatched``, and of other requests."""
        now_us = self.now_us
        queue = self._queue
        if now_us >= self._midnight_us:
            self._begin_day()
        time_us = self._chain.time_us = max(self._chain.time_us, now_us - self._pace.agreement_us)
        needs_ledger = bool(others) or time_us > self._expiry_us
        settled = []
        for payment in payments:
            try:
                if queue.enter(payment, time_us, payment is payments[-1] and not needs_ledger):
                    settled.append(payment)
                else:
                    self.fates[payment.step] = QUEUED, None
            except Refused as refusal:
                self.fates[payment.step] = refusal.code, now_us
        expired: Sequence[PlannedPayment] = ()
        if queue.waiting and not needs_ledger:
            expired, netted = queue.settle(time_us)
            settled += netted
        self._end(expired, settled)
        if settled:
            self._debits.on_block(now_us, settled)
        is_full = len(payments) + len(others) == self._block_room
        if dispatched or self._open_steps or is_full:
            self._report(payments, dispatched, settled, is_full)
        if needs_ledger or queue.may_fund_trade(settled):
            self._store()
            block = self._append(others)
            self._end(*queue.load((*block.receipts, *block.system_receipts)))
            self._expiry_us = queue.next_expiry_us() or NEVER_US

    def _end(self, expired: Sequence[PlannedPayment], settled: Sequence[PlannedPayment]) -> None:
        for payment in expired:
            self.fates[payment.step] = EXPIRED, self.now_us
        for payment in settled:
            self.fates[payment.step] = OK, self.now_us

    def _report(
        self,
        payments: Sequence[PlannedPayment],
        dispatched: Sequence[_Ticket],
        settled: Sequence[PlannedPayment],
        is_full: bool,
    ) -> None:
        """Tell the dispatcher of a block's payments, and answer those that it has sent."""
        codes = {}
        for ticket in dispatched:
            state, _ = self.fates[ticket.payment.step]
            code = codes[ticket.digest] = OK if state in (QUEUED, EXPIRED) else state
            self._reply(ticket.sender, ticket.number, code, b"")
        while self._open_steps and self._open_steps[-1].state == "done":
            self._open_steps.pop()
        event = Netted(self.now_us, codes=codes, is_full=is_full)
        # Only a step that can lack funds depends on when, and from which payment, cash arrives.
        if self._open_steps:
            free = self._queue.free
            for payment in settled:
                self._dispatcher.set_balances(
                    {end: free[end] for end in (payment.source, payment.target)}
                )
            event.positions = {payment.id: payment.step for payment in payments}
            event.settled = settled
        drive(self._dispatcher, self, event)

    def _begin_day(self) -> None:
        self._debits.book()
        _, start_us, length_us = self._timetable.day_at(self.now_us)
        self._midnight_us = start_us if self.now_us < start_us else start_us + length_us

    def _store(self) -> None:
        """Bring the books, the dispatcher and the ledger up to date with the payments."""
        self._debits.book()
        self._dispatcher.set_balances(self._queue.free)
        self._queue.store()


def _unawaited(
    steps: Sequence[Step], payments: Mapping[int, PlannedPayment], answer_us: int
) -> list[bool]:
    """For each step: whether only payments that may overlap it are due within ``answer_us``."""
    flags = []
    barrier_us = NEVER_US
    for step in reversed(steps):
        if step.index not in payments or (step.place and step.place.overlap_us < answer_us):
            barrier_us = step.plan.at_us
        flags.append(step.plan.at_us + answer_us < barrier_us)
    return flags[::-1]
