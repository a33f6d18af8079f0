"""A faster ``Market``, which settles simple payments without building transactions or blocks.

A ``Market`` estimates an outage's cost by running a scenario's *steps* (planned transactions) on a
ledger without consensus. Its *dispatcher* holds each step back until the earlier steps on which it
depends have results. Its *pool* holds the requests that wait for a block.

Most steps are *plain* payments: only a lack of cash, a deadline or a full queue can stop them. This
subclass takes two shortcuts for them, neither of which changes any time or result:

- They go straight to a copy of the ledger's payment queue. The ledger executes a real block only if
  that block has another kind of transaction, or may settle or expire a trade.
- A payment bypasses the dispatcher if it waits for no step, and no step will have to wait for it.
"""

from bisect import bisect_right
from collections.abc import Mapping, Sequence
from heapq import heappush
from typing import Final, cast

import msgspec

from chainsim.results.values.spans import NEVER_US
from chainsim.runs.build import Simulation
from chainsim.simulation.dispatch.driver import drive
from chainsim.simulation.dispatch.interface import Netted, Note, Submit
from chainsim.simulation.dispatch.steps import DispatchStep
from chainsim.studies.stress.screening.market import Market, Waiting
from chainsim.studies.stress.screening.net_debits import NetDebits
from chainsim.studies.stress.screening.plain_plan import PlannedPayment
from chainsim.studies.stress.screening.schedule import OutageSchedule, Pace
from chainsim.support.text.moments import clock_of
from chainsim.trace import records
from consensus.messages import Request
from consensus.types import NodeId
from nodes.ledger.plain_payments import PlainPayments
from nodes.ledger.values.codes import OK, Refused

EXPIRED: Final = "EXPIRED"
QUEUED: Final = "QUEUED"
Fate = tuple[str, int | None]
"""A payment's (state, time at which it ended or None). The state is empty until it is executed,
and then ``QUEUED``, ``OK`` (settled), ``EXPIRED`` or the code of a refusal."""


class _Ticket(msgspec.Struct, gc=False):
    """Stands for a payment's request in the pool, with the fields that the pool reads."""

    sender: str
    number: int
    operation: bytes
    digest: bytes
    payment: PlannedPayment
    padding: None = None


class FastMarket(Market):
    """A market that records its plain payments in ``fates``, and not in its tables of results."""

    def __init__(
        self, setup: Simulation, pace: Pace, payments: Mapping[int, PlannedPayment]
    ) -> None:
        super().__init__(setup, pace)
        self._payments: Final = payments
        self._logged = [step for step in self._steps if step.index not in payments]
        self._queue: Final[PlainPayments[PlannedPayment]] = self.ledger.plain_payments()
        self._debits: Final = NetDebits(self.audit, self._queue.free, payments.values())
        self._timetable: Final = clock_of(setup.scenario).timetable
        self._answer_us: Final = setup.world.settings.answer_us
        self._unawaited: Final = _unawaited_payments(self._steps, payments, self._answer_us)
        """For each step: its payment if no later step will have to wait for it; otherwise None."""
        self.fates: dict[int, Fate] = {}
        """Step index -> the fate of each payment due so far. ``advance`` drops finished ones."""
        self._offered: PlannedPayment | None = None
        """The payment that the dispatcher is about to submit."""
        self._open_steps: Final[list[DispatchStep]] = []
        """Steps other than payments that have fallen due, and may be unfinished."""
        self._starts_us = [NEVER_US]
        """The times at which the outage may stop serving a client, with a sentinel at the end."""
        self._midnight_us = 0
        """When the next day begins."""
        self._expiry_us = NEVER_US
        """The earliest deadline of a trade; the first block after it must be a real one."""

    @property
    def is_quiet(self) -> bool:
        return super().is_quiet and not (self._waiting or self._pool)

    def disturb(self, schedule: OutageSchedule) -> None:
        super().disturb(schedule)
        self._starts_us = [*schedule.starts_us, NEVER_US]

    def run(self, until_us: int = NEVER_US) -> None:
        super().run(until_us)
        self._store()

    def advance(self, until_us: int) -> None:
        """Run without faults, and drop the fates that no later outage can change."""
        self.run(until_us)
        self.fates = {step: fate for step, fate in self.fates.items() if fate[1] is None}

    # Sending

    def _on_due(self, until_us: int) -> None:
        """Send the next step by the fastest way that gives the same result."""
        if self._pay_singly(until_us):
            return
        step = self._steps[self._due]
        if step.index not in self._payments:
            self._store()
            if step.place:  # a step without ``place`` has no dependencies for the dispatcher
                self._open_steps.append(step)
        else:
            self.fates[step.index] = "", None
            if self._send_directly(step):
                return
        super()._on_due(until_us)

    def _pay_singly(self, until_us: int) -> bool:
        """Execute the next payments directly, for as long as each can bypass the dispatcher and is
        alone in its block. Returns whether any was executed. Most payments take this path."""
        if self._pool:
            return False
        if self._waiting:
            until_us = min(until_us, self._waiting[0].ready_us)
        until_us = min(until_us, self._starts_us[bisect_right(self._starts_us, self.now_us)])
        first = self._due
        events = len(self._events)
        leads_us: dict[str, int | None] = {}
        # Conditions stay the same until ``until_us``, unless the dispatcher schedules an event.
        while (payment := self._unawaited[self._due]) and len(self._events) == events:
            due_us = payment.planned_us
            if due_us >= until_us:
                break
            if payment.payer not in leads_us:
                leads_us[payment.payer] = self._lead_us(self._clients[payment.payer], due_us)
            lead_us = leads_us[payment.payer]
            if lead_us is None or not self._needs_one_attempt(payment, 0):
                break
            block_us = self._block_from_us(due_us + lead_us)
            # The block must come before the next step is due, or that step might share it.
            if block_us >= until_us or block_us >= self._times_us[self._due + 1]:
                break
            self._due += 1
            self.now_us = self._block_us = block_us
            self._pool.pass_turn(payment.payer)
            self._execute_payments((payment,), (), ())
        return self._due > first

    def _send_directly(self, step: DispatchStep) -> bool:
        """Send a payment without the dispatcher if that makes no difference; return whether it was
        sent."""
        payment = self._unawaited[step.index]
        ahead = len(self._waiting) + len(self._pool)
        if payment is None or ahead >= self._block_room:
            return False
        if not self._needs_one_attempt(payment, ahead):
            return False
        lead_us = self._lead_us(step.client, self.now_us)
        if lead_us is None:
            return False
        self._due += 1
        self._numbers[step.client] += 1
        ticket = self._ticket(payment, self._numbers[step.client])
        heappush(self._waiting, Waiting(self.now_us + lead_us, next(self._order), ticket))
        return True

    def _lead_us(self, client: NodeId, due_us: int) -> int | None:
        """The time from a client's payment being due until it is ready for a block.

        None if the payment can't skip the dispatcher: it would not be sent at once, or its answer
        would take so long that later payments would have to wait for it.
        """
        pace = self._pace
        lead_us = pace.links_us[client] + pace.agreement_us
        is_prompt = (
            lead_us + pace.interval_us + pace.links_us[client] < self._answer_us
            and self._dispatcher.is_clear_for(due_us, client)
            and self._ready_us(client, due_us) == due_us + lead_us
        )
        return lead_us if is_prompt else None

    def _needs_one_attempt(self, payment: PlannedPayment, ahead: int) -> bool:
        """Whether the dispatcher would never retry a payment with ``ahead`` requests before it. It
        retries only if the queue is full while a step other than a payment is unfinished."""
        return not self._open_steps or self._queue.has_room(payment.payer, ahead)

    def note(self, record: Note) -> None:
        """Take a trace record from the dispatcher, but keep those of payments out of the tables."""
        payment = None
        if not isinstance(record, records.AccessChanged) and record.step is not msgspec.UNSET:
            payment = self._payments.get(record.step)
        if isinstance(record, records.Offered):
            self._offered = payment
        if payment is None:
            super().note(record)
        else:
            self._note_hold(record)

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
        dispatched = [
            ticket for ticket in tickets if self._steps[ticket.payment.step].state == "sent"
        ]
        self._execute_payments([ticket.payment for ticket in tickets], dispatched, tuple(others))

    def _execute_payments(
        self,
        payments: Sequence[PlannedPayment],
        dispatched: Sequence[_Ticket],
        others: tuple[Request, ...],
    ) -> None:
        """Execute a block of ``payments`` and ``others``. ``dispatched`` has the tickets of the
        payments that the dispatcher sent, and so awaits answers for."""
        now_us = self.now_us
        queue = self._queue
        if now_us >= self._midnight_us:
            self._begin_day()
        # A block bears the time of its proposal, and the chain's time never goes back.
        time_us = self._chain.time_us = max(self._chain.time_us, now_us - self._pace.agreement_us)
        needs_ledger = bool(others) or time_us > self._expiry_us
        # Enter the payments into the queue. The last one of a block may settle at once.
        settled = []
        for payment in payments:
            try:
                if queue.enter(payment, time_us, payment is payments[-1] and not needs_ledger):
                    settled.append(payment)
                else:
                    self.fates[payment.step] = QUEUED, None
            except Refused as refusal:
                self.fates[payment.step] = refusal.code, now_us
        # Do the queue's end-of-block work (expiry and netting), unless the ledger does it below.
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
        # Let the ledger execute a real block, and read back what that did to the queue.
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
        """Give the dispatcher a block's results, and reply to the payments that it has sent."""
        codes = {}
        for ticket in dispatched:
            state, _ = self.fates[ticket.payment.step]
            # Entering the queue counts as a successful transaction, even if the payment expires.
            code = codes[ticket.digest] = OK if state in (QUEUED, EXPIRED) else state
            self._reply(ticket.sender, ticket.number, code, b"")
        while self._open_steps and self._open_steps[-1].state == "done":
            self._open_steps.pop()
        event = Netted(self.now_us, codes=codes, is_full=is_full)
        # Cash arrivals matter only to unfinished steps, which may be waiting for funds.
        if self._open_steps:
            free = self._queue.free
            for payment in settled:
                self._dispatcher.set_balances(
                    {end: free[end] for end in (payment.source, payment.target)}
                )
            event.positions = {
                payment.id: payment.step if self._steps[payment.step].place else None
                for payment in payments
            }
            event.settled = settled
        drive(self._dispatcher, self, event)

    def _begin_day(self) -> None:
        """Book the net debits of the day that has ended, and find the next midnight."""
        self._debits.book()
        _, start_us, length_us = self._timetable.day_at(self.now_us)
        self._midnight_us = start_us if self.now_us < start_us else start_us + length_us

    def _store(self) -> None:
        """Write the payments' effects back to the liquidity figures, dispatcher and ledger."""
        self._debits.book()
        self._dispatcher.set_balances(self._queue.free)
        self._queue.store()


def _unawaited_payments(
    steps: Sequence[DispatchStep], payments: Mapping[int, PlannedPayment], answer_us: int
) -> list[PlannedPayment | None]:
    """For each step, its payment if no later step will have to wait for it, and else None.

    A payment is answered within ``answer_us``. So it qualifies if all steps due within that time
    are payments that may run concurrently with it. The list ends with an extra None as a sentinel.
    """
    unawaited: list[PlannedPayment | None] = [None] * (len(steps) + 1)
    # The time of the nearest later step that would wait for earlier ones.
    barrier_us = NEVER_US
    for step in reversed(steps):
        if step.index not in payments or (step.place and step.place.overlap_us < answer_us):
            barrier_us = step.plan.at_us
        elif step.plan.at_us + answer_us < barrier_us:
            unawaited[step.index] = payments[step.index]
    return unawaited
