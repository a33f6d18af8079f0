"""The planned transactions (steps) of a running simulation, and the queues that order them."""

from __future__ import annotations

from bisect import bisect_left
from collections import OrderedDict, defaultdict
from heapq import heappop, heappush
from operator import attrgetter
from typing import Final, Literal

from chainsim.simulation.host import Host
from chainsim.trace import records
from consensus.types import NodeId
from nodes.ledger.codes import OK
from scenarios.plan import remedies
from scenarios.plan.order import Place
from scenarios.workload.base import Submission

_INDEX: Final = attrgetter("index")


class Step:
    """One planned submission, and its state on the way from planned to done."""

    __slots__ = (
        "absent",
        "code",
        "deal",
        "ended_us",
        "host",
        "index",
        "parked",
        "place",
        "plan",
        "queues",
        "sent_us",
        "state",
        "waits_in",
    )

    def __init__(
        self, host: Host, plan: Submission, index: int = -1, place: Place | None = None
    ) -> None:
        """``index`` is the step's position in the plan, if any; no ``place`` means no waiting."""
        self.host: Final = host
        self.plan: Final = plan
        self.index: Final = index
        self.place: Final = place
        self.state: Literal["planned", "held", "sent", "parked", "done"] = "planned"
        self.absent: NodeId = ""
        """The unresponsive client because of which later steps skip this one; empty if none."""
        self.deal: tuple[Queue, int] | None = None
        """The queue of the step's trade, payment or bid, and the step's rank there."""
        self.queues: tuple[tuple[Queue, int, int], ...] = ()
        """The step's round and account queues, each as (queue, own rank, rank to wait below)."""
        self.waits_in: Queue | None = None
        self.sent_us = self.ended_us = 0
        """When the step was last handed to its client, and when it was done."""
        self.code = ""
        """The receipt code of the step's latest result; empty if it has none."""
        self.parked: list[Step] | None = None
        """The refused steps that will be sent again once this step is done."""

    def wait_in_deal(self) -> Step | None:
        """Wait for an earlier step of the same trade, payment or bid; return that step, if any."""
        return self.deal and self.deal[0].wait(self, self.deal[1])

    def wait_in_queues(self) -> bool:
        """Queue the step behind any earlier round or step on its accounts; True if it must wait."""
        for queue, _, limit in self.queues:  # noqa: SIM110 - a generator costs twice as much
            if queue.wait(self, limit):
                return True
        return False

    def leave_queues(self) -> list[Step]:
        """Return the steps that may stop waiting, now that this step is done or deferred."""
        found = self.deal[0].released() if self.deal else []
        for queue, _, _ in self.queues:
            if queue.waiting:
                found += queue.released()
        return found

    def rejoin_queues(self) -> list[Step]:
        """Make later steps wait for this step again; return the deferred steps of its trade."""
        for queue, rank, _ in self.queues:
            queue.join(self, rank)
        if self.deal is None:
            return []
        self.deal[0].join(self, self.deal[1])
        return self.deal[0].released()

    def park(self, refused: Step) -> None:
        """Keep the step ``refused``, to be sent again when this step is done."""
        self.parked = self.parked or []
        self.parked.append(refused)


class Queue:
    """The unfinished steps of one account or deal, or of all rounds; lower ranks go first.

    Steps leave lazily: an entry stays until it comes first and is found to be out of date.
    """

    __slots__ = ("_is_deal", "_members", "waiting")

    def __init__(self, *, is_deal: bool = False) -> None:
        """If ``is_deal``, even a deferred step blocks the next one, until it is refused."""
        self._is_deal: Final = is_deal
        self._members: Final[list[tuple[int, int, Step]]] = []
        self.waiting: Final[list[tuple[int, int, Step]]] = []

    def join(self, step: Step, rank: int) -> None:
        heappush(self._members, (rank, step.index, step))

    def wait(self, step: Step, limit: int) -> Step | None:
        """If a step ranks below ``limit``, make ``step`` wait here and return the blocking step."""
        earlier = self._first_below(limit)
        if earlier is not None and step.waits_in is not self:
            step.waits_in = self
            heappush(self.waiting, (limit, step.index, step))
        return earlier

    def released(self) -> list[Step]:
        """Remove and return the steps that no longer have to wait in this queue. The queue of a
        trade, payment or bid returns all its waiting steps, so that each is examined again."""
        waiting, found = self.waiting, []
        while waiting and (self._is_deal or self._first_below(waiting[0][0]) is None):
            step = heappop(waiting)[2]
            if step.waits_in is self:
                step.waits_in = None
                found.append(step)
        return found

    def _first_below(self, limit: int) -> Step | None:
        members = self._members
        while members:
            rank, _, step = members[0]
            if step.state in ("held", "sent") and (self._is_deal or not step.absent):
                return step if rank < limit else None
            heappop(members)
        return None


class Queues:
    """All queues of planned steps: one for the rounds, and one for each account and deal."""

    def __init__(self) -> None:
        self._rounds: Final = Queue()
        self._accounts: Final[dict[str, Queue]] = defaultdict(Queue)
        self._deals: Final[dict[str, Queue]] = defaultdict(lambda: Queue(is_deal=True))

    def enter(self, step: Step) -> None:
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
        step.queues = tuple(queues)
        for queue, rank, _ in queues:
            queue.join(step, rank)


class Sender:
    """The submissions of one client, which signs them in the order in which it got them."""

    __slots__ = ("_limit", "_ordered", "_signed", "_unsigned", "backlog", "is_absent", "steps")

    def __init__(self, client_queue: int) -> None:
        """``client_queue`` is the number of unsigned submissions that the client can keep."""
        self._limit: Final = client_queue
        self.is_absent = False
        self.steps: Final[dict[Step, None]] = {}
        """The client's steps that are due and unfinished, except those that never wait."""
        self.backlog: Final[list[tuple[int, Step]]] = []
        """A heap of the steps that wait for room in the client's queue."""
        self._unsigned: Final[OrderedDict[int, Step]] = OrderedDict()
        """The submissions that the client has not signed yet, by ticket."""
        self._ordered = 0
        """The number of unsigned submissions that take part in the plan's dependency order."""
        self._signed: Final[dict[int, Step]] = {}
        """The signed submissions without a result, by request number."""

    @property
    def is_waiting(self) -> bool:
        """Whether the client has a submission without a result."""
        return bool(self._signed or self._unsigned)

    def _has_room(self) -> bool:
        """Whether the client's queue has room. Steps with dependencies may fill only half of it."""
        return len(self._unsigned) < self._limit and 2 * self._ordered < self._limit

    def wait_for_room(self, step: Step) -> bool:
        """Keep a step in the backlog if the client's queue has no room for it."""
        if self._has_room():
            return False
        heappush(self.backlog, (step.index, step))
        return True

    def next_of_backlog(self) -> list[Step]:
        """Remove and return the first step of the backlog, if there is room for it."""
        return [heappop(self.backlog)[1]] if self._has_room() else []

    def offered(self, ticket: int, step: Step) -> None:
        self._unsigned[ticket] = step
        self._ordered += step.place is not None

    def on_signed(self, number: int) -> None:
        if self._unsigned:
            step = self._signed[number] = self._unsigned.popitem(last=False)[1]
            self._ordered -= step.place is not None

    def on_result(self, record: records.Final | records.Refused) -> Step | None:
        """Remove and return the submission that has a result, or will never get one."""
        if isinstance(record, records.Refused) and record.ticket in self._unsigned:
            step = self._unsigned.pop(record.ticket)
            self._ordered -= step.place is not None
            return step
        return self._signed.pop(record.number, None)


class DeferredSteps:
    """The steps that the plan skipped for an unresponsive client, by the ids that they affect."""

    def __init__(self) -> None:
        self._known: Final[dict[Step, None]] = {}
        self._by_key: Final[dict[remedies.Key, list[Step]]] = defaultdict(list)

    def add(self, step: Step) -> bool:
        """Note a deferred step; return whether it is deferred for the first time."""
        if step in self._known:
            return False
        self._known[step] = None
        for key in remedies.provided(step.plan, step.place):
            steps = self._by_key[key]
            steps.insert(bisect_left(steps, step.index, key=_INDEX), step)
        return True

    def missing(self) -> list[bytes]:
        """The encoded transactions of the skipped (deferred) steps that have not succeeded."""
        return [step.plan.operation for step in self._known if step.code != OK]

    def missed_by(self, refused: Step) -> Step | None:
        """The latest deferred step that may explain why ``refused`` was refused: one that is not
        done yet, or that succeeded only after ``refused`` was sent."""
        if not self._known or not remedies.may_be_repeated(refused.plan, refused.code):
            return None
        keys = remedies.lacked(refused.plan, refused.place, refused.code)
        found = []
        for steps in filter(None, map(self._by_key.get, keys)):
            if earlier := bisect_left(steps, refused.index, key=_INDEX):
                step = steps[earlier - 1]
                if step.state != "done" or (step.code == OK and step.ended_us > refused.sent_us):
                    found.append(step)
        return max(found, key=_INDEX, default=None)
