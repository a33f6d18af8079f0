"""No planned step executes before the steps that it depends on.

A scenario's plan is a list of *steps*, each one transaction. A step's ``StepPlace`` says what it
waits for. The plan is divided into *rounds*, and a step waits for earlier rounds, such as the
opening of its business day. It also waits for earlier steps on the same accounts or *deal* (such as
a trade).

There are exceptions. A step need not wait for an earlier one:

- whose party is absent, whose client lost it, or whose *verb* (the action that it is part of, such
  as a sale) has failed;
- that Byzantine nodes have falsely confirmed, or that another branch of a fork has executed;
- that is another party's freeze or similar legal order, or an investor's change of custodian.

A ``configure`` with ``at`` need only wait for changes of the validators, settings or rules.
Unordered cash transfers, and the steps of a script with ``wait = false``, are not checked.
"""

from bisect import bisect_left
from collections import defaultdict, deque
from collections.abc import Iterator
from typing import Final, NamedTuple

from msgspec import UNSET

from chainsim.checks.base import Text
from chainsim.checks.context import CheckContext, RunEnd
from chainsim.checks.results import BlockProperty
from chainsim.trace.recorder import Recorder
from chainsim.trace.records import Deferred, Dropped, Executed, Offered, Record, Refused, Submitted
from chainsim.trace.records import Final as Confirmed
from consensus.types import Digest, NodeId, Sequence
from nodes.block import Block
from scenarios.plan.order import CHAIN_CHANGES, StepPlace

NEVER: Final = 1 << 62
"""The height of a step that was not executed."""


class Execution(NamedTuple):
    """The height at which a step was executed; ``step`` is its index in the plan."""

    height: Sequence
    step: int
    record: Executed | None = None


class StepOrder(BlockProperty):
    """Compares the heights of all steps with the order of the plan, at the end of the run."""

    name = "step-order"
    phrase = "a transaction was executed before one that the scenario plans earlier"
    kind = "money"
    formal = True
    subscribes = (Offered, Submitted, Refused, Deferred, Dropped, Confirmed)

    def __init__(self, context: CheckContext) -> None:
        super().__init__(context)
        self._unsigned: Final[dict[NodeId, deque[Offered]]] = defaultdict(deque)
        """By client: the steps that it has been given and has not submitted yet."""
        self._steps: Final[dict[Digest | tuple[NodeId, int], int]] = {}
        """Request digest, or (client, request number) -> the step's index in the plan. Steps that
        need no order are left out."""
        self._executions: Final[dict[int, Execution]] = {}
        self._repeats: Final[list[Execution]] = []
        """The further executions of steps, such as those on a second branch."""
        self._excused: Final[set[int]] = set()
        """The steps for which later ones need not wait."""
        self._dropped: Final[set[int]] = set()
        """The steps that were never sent, because their verb had ended."""

    def listen(self, recorder: Recorder) -> None:
        if any(self.context.places):
            super().listen(recorder)

    def on_record(self, record: Record) -> None:
        unsigned = self._unsigned[record.node]
        if isinstance(record, Offered):
            unsigned.append(record)
        elif isinstance(record, Submitted):
            step = unsigned.popleft().step if unsigned else UNSET
            if step is not UNSET and self.context.places[step] is not None:
                self._steps[record.digest] = self._steps[record.node, record.number] = step
        elif isinstance(record, Deferred):
            self._excused.add(record.step)
        elif isinstance(record, Dropped):
            if record.step is not UNSET:
                self._dropped.add(record.step)
        elif isinstance(record, Confirmed):
            # The plan continues on any receipt, even a false one. Other checks report those.
            confirmed = self._steps.get((record.node, record.number))
            if confirmed is not None and self._may_be_forged(record, confirmed):
                self._excused.add(confirmed)
        elif isinstance(record, Refused):
            if (lost := self._steps.get((record.node, record.number))) is not None:
                self._excused.add(lost)
            elif not record.number and unsigned:  # its queue was full
                unsigned.pop()

    def _may_be_forged(self, receipt: Confirmed, step: int) -> bool:
        """Whether a Byzantine node may have made up the receipt that a client accepted."""
        context = self.context
        if context.dishonest_entry_node(receipt.via) is not None:
            return True
        is_unfounded = step not in self._executions
        return is_unfounded and any(node not in context.honest for node in context.committee.ids)

    def on_block(self, record: Executed, block: Block) -> None:
        if not self._steps:
            return
        for request in block.batch.requests:
            step = self._steps.get(request.digest)
            if step in self._executions:
                self._repeats.append(Execution(record.sequence, step, record))
            elif step is not None:
                self._executions[step] = Execution(record.sequence, step, record)

    def _drop_other_branches(self) -> None:
        """Keep only each step's first execution on the run's chain, and forget those on other
        branches of a fork."""
        executions = [*self._executions.values(), *self._repeats]
        self._executions.clear()
        for execution in executions:
            if execution.record and execution.record.header_hash in self.branch.rivals:
                self._excused.add(execution.step)  # its client may have seen that branch's result
            else:
                self._executions.setdefault(execution.step, execution)

    def at_end(self, end: RunEnd) -> None:
        if self.branch.rivals:
            self._drop_other_branches()
        # For each subject (see `_ordering_constraints`), two parallel lists grow by one element per
        # step: the highest rank so far, and the highest execution so far. A bisection of the first
        # then finds in the second the last-executed step among those that a new step must follow.
        ranks: dict[str, list[int]] = defaultdict(list)
        latest: dict[str, list[Execution]] = defaultdict(list)
        for step, (item, place) in enumerate(
            zip(self.context.plan, self.context.places, strict=True)
        ):
            if place is None:
                continue
            execution = self._executions.get(step) or Execution(NEVER, step)
            overtaken = None
            shared = list(_ordering_constraints(place, item.at_us))
            awaited = [(group, place.round, place.round) for group in place.awaited_groups]
            for subject, _, limit in awaited if place.is_remedy else shared + awaited:
                before = latest[subject]
                count = bisect_left(ranks[subject], limit)
                if count and before[count - 1].height >= execution.height:
                    overtaken = before[count - 1]
            if place.order_groups:
                # This step is a legal order, for which only the parties that know of it wait. So
                # file it under their groups, instead of the subject "" that all steps share.
                shared[:1] = [(group, place.round, place.round) for group in place.order_groups]
            if place.changes_chain:
                shared.append((CHAIN_CHANGES, place.round, place.round))
            if step not in self._excused and step not in self._dropped:
                for subject, rank, _ in shared:
                    before = latest[subject]
                    ranks[subject].append(max(rank, ranks[subject][-1]) if before else rank)
                    before.append(max(execution, before[-1]) if before else execution)
            if overtaken is not None and execution.record is not None:
                labels = self._label(step), self._label(overtaken.step)
                self.fail_at(execution.record, Text("{} was executed, but not after {}", *labels))

    def _label(self, step: int) -> str:
        item = self.context.plan[step]
        return f"{item.type} of {item.party} ({item.path.rstrip('.')})"

    def empty(self) -> str:
        return "" if self._executions else "no step with an order was executed"

    def held(self) -> str:
        count = len(self._excused - self._dropped)
        excused = f"; the plan went on without {count:,}" if count else ""
        return f"{len(self._executions):,} steps were executed after their prerequisites{excused}"


def _ordering_constraints(place: StepPlace, at_us: int) -> Iterator[tuple[str, int, int]]:
    """Yield (subject, rank, limit) for each thing on which a planned step must keep an order.

    A subject is an account, a deal, or "" for the plan's rounds. The rank is the step's position on
    that subject, such as its planned time. Steps with a rank below the limit must execute first.
    """
    yield "", place.round, place.round
    if subjects := place.subjects:
        for account in subjects.accounts:
            yield account, at_us, at_us - place.overlap_us
        if subjects.deal:
            rank = subjects.rank_in_deal(at_us)
            yield subjects.deal, rank, rank
