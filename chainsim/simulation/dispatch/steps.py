"""The planned transactions (*steps*) of a running simulation, and the queues that order them.

The dispatcher uses these classes to send steps in a safe order even under faults, so that a payment
doesn't overtake the one that funds it. The list of all steps, the *plan*, is cut into *rounds*. A
step waits for all earlier rounds, and for the earlier steps on its accounts and its *deal* (a
trade, payment or bid). Each of these has a ``Queue``, in which a lower *rank* goes first. A step's
``place`` names its round, accounts and deal; a step without one is *unordered* and never waits.

A step whose client is unresponsive is *deferred*: only the steps of its own deal go on waiting for
it. A *verb* is a scenario's action of several steps, such as a sale.
"""

from collections import OrderedDict, defaultdict
from heapq import heappop, heappush
from typing import Final

from msgspec import UNSET, UnsetType

from chainsim.simulation.dispatch.states import QUEUED, TRANSITIONS, StepState
from chainsim.trace import records
from consensus.types import NodeId
from nodes.ledger.transactions import Body
from nodes.ledger.values.codes import OK
from nodes.ledger.values.receipts import Receipt
from scenarios.plan.order import ALL_MOVES, ALL_ORDERS, CHAIN_CHANGES, Debit, StepPlace, body_of
from scenarios.plan.probe import PROBE
from scenarios.workload.base import Submission


class DispatchStep:
    """One planned submission, and its state on the way from planned to done."""

    __slots__ = (
        "absent",
        "answer",
        "client",
        "code",
        "deal",
        "ended_us",
        "executed_us",
        "followers",
        "index",
        "joined",
        "last_absent",
        "operation",
        "place",
        "plan",
        "proposal",
        "queues",
        "receipt",
        "resumes_us",
        "sent_us",
        "state",
        "waited_for",
        "waits_in",
    )

    def __init__(
        self, client: NodeId, plan: Submission, index: int = -1, place: StepPlace | None = None
    ) -> None:
        """``index`` is the step's position in the plan, or -1."""
        self.client: Final = client
        self.plan: Final = plan
        self.index = index
        self.place = place
        self.state: StepState = "planned"
        self.absent: NodeId = ""
        """The unresponsive client because of which this step is deferred; empty if it isn't."""
        self.last_absent: NodeId = ""
        """The latest value of ``absent`` that was not empty."""
        self.deal: tuple[Queue, int] | None = None
        """The queue of the step's trade, payment or bid, and the step's rank there."""
        self.proposal: DispatchStep | None = None
        """If the step continues a randomly generated trade: that trade's proposal, which must
        succeed first."""
        self.queues: tuple[tuple[Queue, int, int], ...] = ()
        """The queues in which the step waits, each as (queue, rank, relaxed rank). It waits for the
        steps below its rank, or only for those below the relaxed rank if it may overlap others."""
        self.joined: tuple[tuple[Queue, int, int], ...] = ()
        """The queues in which others wait for this step, in the same form as ``queues``."""
        self.waits_in: Queue | None = None
        self.followers: dict[DispatchStep, None] | None = None
        """The steps that have called ``follow`` on this one, as an ordered set."""
        self.sent_us = self.executed_us = self.ended_us = 0
        """When the step was last handed to its client, executed, and done; 0 if it wasn't."""
        self.resumes_us = 0
        """When the step's own client is back from an absence, the step gives other clients until
        this time to return too."""
        self.code = ""
        """The receipt code of the step's latest result; empty if it has none."""
        self.answer: records.Final | records.Refused | None = None
        """The client's result; kept only for a verb's step."""
        self.receipt: Receipt | None = None
        """For an ordered step of a verb: its receipt from the block, as the client may get none."""
        self.operation = b""
        """The transaction as it was last sent."""
        self.waited_for: int | UnsetType = UNSET
        """The position of the step that last blocked or released this one."""

    def become(self, state: StepState) -> None:
        """Change the step's state, by one of the transitions in ``states``."""
        assert (self.state, state) in TRANSITIONS, f"a {self.state} step can't become {state}"
        self.state = state

    @property
    def debits(self) -> tuple[Debit, ...]:
        """The amounts that the step takes from free balances; none if it is unordered."""
        return self.place.debits if self.place else ()

    def intended_body(self) -> Body | None:
        """The transaction's body; None if the step is unordered or expects to be refused."""
        should_succeed = self.place is not None and self.plan.expect_code in ("", OK)
        return body_of(self.plan) if should_succeed else None

    def refusal_of_proposal(self) -> str:
        """The code with which the ledger has refused ``proposal`` for good; else empty."""
        if self.proposal and self.proposal.state == "done" and self.proposal.code != OK:
            return self.proposal.code
        return ""

    def follow(self, earlier: DispatchStep) -> None:
        """Have this step examined again when ``earlier`` ends, is deferred or comes back."""
        if earlier.followers is None:
            earlier.followers = {}
        earlier.followers[self] = None

    def is_behind_others(self) -> bool:
        """Whether an earlier round, or an earlier step on its accounts, is still to go first."""
        return any(queue.first_below(rank) for queue, rank, _ in self.queues)

    def wait_in_deal(self) -> DispatchStep | None:
        """Wait for an earlier step of the same trade, payment or bid; return that step, if any."""
        if self.proposal and self.proposal.state == "parked":  # It may be sent again.
            self.follow(self.proposal)
            return self.proposal
        return self.deal and self.deal[0].wait(self, self.deal[1])

    def wait_in_queues(self, *, may_overlap: bool) -> bool:
        """Queue the step behind any earlier round or step on its accounts; True if it must wait."""
        for queue, rank, limit in self.queues:
            if queue.wait(self, limit if may_overlap else rank):
                return True
        return False

    def would_overtake(self) -> bool:
        """Whether a step of an earlier round, or an earlier one on its accounts, is deferred."""
        return any(queue.has_deferred_below(rank) for queue, rank, _ in self.queues)

    def step_aside(self) -> list[DispatchStep]:
        """Note that this step is now deferred; return the steps that may stop waiting."""
        for queue, rank, _ in self.joined:
            queue.defer(self, rank)
        return self.leave_queues()

    def leave_queues(self) -> list[DispatchStep]:
        """Return the steps that may stop waiting, now that this step is done or deferred."""
        released = self.deal[0].released() if self.deal else []
        for queue, _, _ in self.joined:
            if queue.waiting:
                released += queue.released()
        for step in released:
            if step.index > self.index:
                step.waited_for = self.index
        return released

    def rejoin_queues(self) -> list[DispatchStep]:
        """Make later steps wait for this step again; return the deferred steps of its trade."""
        for queue, rank, _ in self.joined:
            queue.join(self, rank)
        if self.deal is None:
            return []
        self.deal[0].join(self, self.deal[1])
        return self.deal[0].released()


class ProbeStep(DispatchStep):
    """An empty transaction (NOOP). A central bank sends one to test the network before it closes a
    sale. A verb sends one when a change of validators needs another block to take effect."""

    __slots__ = ()

    def __init__(self, now_us: int, close: DispatchStep) -> None:
        super().__init__(close.client, Submission(now_us, close.plan.party, "NOOP", PROBE))


class CleanUp(DispatchStep):
    """A transaction that releases what a failed verb has reserved or opened.

    It is outside the plan. It stands in for the step that failed, and has its position, so that the
    steps which waited for that one also wait for the clean-up. It waits for none itself.
    """

    __slots__ = ()

    def __init__(self, client: NodeId, plan: Submission, failed: DispatchStep) -> None:
        super().__init__(client, plan, failed.index, failed.place and StepPlace(0, None))
        self.joined = failed.joined

    def __lt__(self, other: DispatchStep) -> bool:
        return False  # In a queue it ties with the failed step, and either may come first.

    __gt__ = __lt__


class Queue:
    """The unfinished steps of one account or deal, or of all rounds; lower ranks go first.

    A finished step isn't removed at once, but only when it reaches the top of its heap.
    """

    __slots__ = ("_deferred", "_is_deal", "_members", "waiting")

    def __init__(self, *, is_deal: bool = False) -> None:
        """In a deal's queue (``is_deal``), even a deferred step blocks the next one."""
        self._is_deal: Final = is_deal
        self._members: Final[list[tuple[int, int, DispatchStep]]] = []
        """The steps that block others. All three heaps hold (rank, position in the plan, step)."""
        self._deferred: Final[list[tuple[int, int, DispatchStep]]] = []
        self.waiting: Final[list[tuple[int, int, DispatchStep]]] = []

    def join(self, step: DispatchStep, rank: int) -> None:
        heappush(self._members, (rank, step.index, step))

    def defer(self, step: DispatchStep, rank: int) -> None:
        heappush(self._deferred, (rank, step.index, step))

    def has_deferred_below(self, limit: int) -> bool:
        deferred = self._deferred
        while deferred:
            rank, _, step = deferred[0]
            if step.state in QUEUED and step.absent:
                return rank < limit
            heappop(deferred)
        return False

    def wait(self, step: DispatchStep, limit: int) -> DispatchStep | None:
        """If a step ranks below ``limit``, make ``step`` wait here and return the blocking step."""
        earlier = self.first_below(limit)
        if earlier is not None and step.waits_in is not self:
            step.waits_in, step.waited_for = self, earlier.index
            heappush(self.waiting, (limit, step.index, step))
        return earlier

    def released(self) -> list[DispatchStep]:
        """Remove and return the steps that no longer have to wait in this queue. The queue of a
        trade, payment or bid returns all its waiting steps, so that each is examined again."""
        waiting, released = self.waiting, []
        while waiting and (self._is_deal or self.first_below(waiting[0][0]) is None):
            step = heappop(waiting)[2]
            if step.waits_in is self:
                step.waits_in = None
                released.append(step)
        return released

    def first_below(self, limit: int) -> DispatchStep | None:
        return self._members[0][2] if self.first() and self._members[0][0] < limit else None

    def first(self) -> DispatchStep | None:
        """The first step that others have to wait for."""
        members = self._members
        while members:
            step = members[0][2]
            if step.state in QUEUED and (self._is_deal or not step.absent):
                return step
            heappop(members)
        return None


class Queues:
    """All queues: one for the rounds, and one for each account and each deal.

    A few steps, such as a freeze or a change of custodian, must not hold up a whole round. They
    join the queue of a named group in ``_orders`` instead, and only steps that await that group
    wait.
    """

    def __init__(self) -> None:
        self._rounds: Final = Queue()
        self._orders: Final[dict[str, Queue]] = defaultdict(Queue)
        self._accounts: Final[dict[str, Queue]] = defaultdict(Queue)
        self._deals: Final[dict[str, Queue]] = defaultdict(lambda: Queue(is_deal=True))

    def first(self) -> DispatchStep | None:
        """The earliest step of the plan that is due, and neither done nor deferred. Changes of
        validators that are outside the rounds' queue don't count, since they move no funds."""
        step = self._rounds.first()
        if self._orders:
            for other in (self._orders[ALL_ORDERS].first(), self._orders[ALL_MOVES].first()):
                if other and (step is None or other.index < step.index):
                    step = other
        return step

    def enter(self, step: DispatchStep) -> None:
        """Add a step that has become due to the queues of its round, accounts and deal."""
        place, at_us = step.place, step.plan.at_us
        assert place is not None
        queues = [(self._rounds, place.round, place.round)]
        if subjects := place.subjects:
            for account in subjects.accounts:
                queues.append((self._accounts[account], at_us, at_us - place.overlap_us))
            if subjects.deal:
                step.deal = self._deals[subjects.deal], subjects.rank_in_deal(at_us)
                step.deal[0].join(step, step.deal[1])
        step.queues = step.joined = tuple(queues)
        if place.is_remedy:
            step.queues = ()
        if place.awaited_groups:
            step.queues += self._of_orders(place.awaited_groups, place.round)
        if place.order_groups:  # The step joins these groups instead of the rounds' queue.
            step.joined = (*self._of_orders(place.order_groups, place.round), *queues[1:])
        if place.changes_chain:
            step.joined += self._of_orders((CHAIN_CHANGES,), place.round)
        for queue, rank, _ in step.joined:
            queue.join(step, rank)

    def _of_orders(self, groups: tuple[str, ...], rank: int) -> tuple[tuple[Queue, int, int], ...]:
        return tuple((self._orders[group], rank, rank) for group in groups)


class Sender:
    """The submissions of one client, which signs them in the order in which it got them."""

    __slots__ = (
        "_limit",
        "_ordered",
        "_unsigned",
        "backlog",
        "is_absent",
        "served_us",
        "signed",
        "steps",
    )

    def __init__(self, client_queue: int) -> None:
        """``client_queue`` is the number of unsigned submissions that the client can keep."""
        self._limit: Final = client_queue
        self.is_absent = False
        self.served_us = 0
        """When a request of the client was last executed or answered, or it began to wait."""
        self.steps: Final[dict[DispatchStep, None]] = {}
        """The client's ordered steps that are due and unfinished."""
        self.backlog: Final[list[tuple[int, DispatchStep]]] = []
        """A heap of the steps that wait for room in the client's queue."""
        self._unsigned: Final[OrderedDict[int, DispatchStep]] = OrderedDict()
        """The submissions that the client has not signed yet, by *ticket* (their serial number)."""
        self._ordered = 0
        """The number of those that are ordered steps."""
        self.signed: Final[dict[int, DispatchStep]] = {}
        """The signed submissions without a result, by request number."""

    @property
    def is_waiting(self) -> bool:
        """Whether the client has a submission without a result."""
        return bool(self.signed or self._unsigned)

    def unanswered(self) -> list[DispatchStep]:
        """The submissions without a result."""
        return [*self.signed.values(), *self._unsigned.values()]

    def _has_room(self) -> bool:
        """Whether the client's queue has room. Ordered steps may fill only half of it."""
        return len(self._unsigned) < self._limit and 2 * self._ordered < self._limit

    def wait_for_room(self, step: DispatchStep) -> bool:
        """Keep a step in the backlog if the client's queue has no room for it."""
        if self._has_room():
            return False
        heappush(self.backlog, (step.index, step))
        return True

    def next_of_backlog(self) -> list[DispatchStep]:
        """Remove and return the first step of the backlog, if there is room for it."""
        return [heappop(self.backlog)[1]] if self._has_room() else []

    def offered(self, ticket: int, step: DispatchStep) -> None:
        """Note that a step was handed to the client."""
        if not self.is_waiting:
            self.served_us = step.sent_us
        self._unsigned[ticket] = step
        if step.place is not None:
            self._ordered += 1

    def on_signed(self, number: int) -> DispatchStep | None:
        """Return the submission that the client has signed under this request number."""
        if not self._unsigned:
            return None
        step = self.signed[number] = self._unsigned.popitem(last=False)[1]
        if step.place is not None:
            self._ordered -= 1
        return step

    def on_result(self, record: records.Final | records.Refused) -> DispatchStep | None:
        """Remove and return the submission that has a result, or will never get one."""
        self.served_us = record.at_us
        if isinstance(record, records.Refused) and record.ticket in self._unsigned:
            step = self._unsigned.pop(record.ticket)
            if step.place is not None:
                self._ordered -= 1
            return step
        return self.signed.pop(record.number, None)
