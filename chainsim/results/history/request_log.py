"""Follows each request through the trace: when it was due, sent, executed and final.

The scenario's *plan* lists the transactions to send (*steps*), which are identified by their index
in it. A *verb*, such as ``pay``, is a group of steps. The simulator may *hold* a step until earlier
ones have results. It then *offers* the step to its client, under a running number, the *ticket*. A
request is *final* once its client has accepted a result. After a fork, the *agreed chain* is the
branch that the run's results follow. Throughput and waiting times are computed from these rows.
"""

from collections import Counter
from collections.abc import Container
from sys import intern
from typing import Final

import msgspec

from chainsim.checks.results import outcome_of
from chainsim.results.history.run_history import History
from chainsim.trace import records
from chainsim.trace.branch import FollowedBranch
from chainsim.trace.recorder import Recorder
from chainsim.trace.records import (
    AccessChanged,
    Awaited,
    Deferred,
    Dropped,
    Executed,
    Held,
    Installed,
    Offered,
    Reached,
    Refused,
    SeatDecided,
    Signed,
    Submitted,
)
from consensus.types import Digest, NodeId
from nodes.block import Block
from nodes.ledger.request_checks.references import shown_code
from nodes.ledger.transactions import types_with_trait
from nodes.ledger.values.codes import E_DUP, ENVELOPE, OK
from nodes.ledger.values.receipts import Receipt
from scenarios.plan.probe import user_receipts
from scenarios.verbs.spec import Seat
from scenarios.workload import Submission

_DAILY: Final = types_with_trait("daily")
CREDIT_TYPES: Final = ("CREDIT_DRAW", "CREDIT_REPAY")

Ticket = tuple[NodeId, int]
"""Identifies a request by its client and the ticket that the client was given for it."""
Position = tuple[int, int]
"""Identifies a receipt by the height of its block and its index there."""


class Agreement(msgspec.Struct, gc=False):
    """The first times at which any validator proposed, prepared and executed a batch."""

    proposed_us: int | None = None
    prepared_us: int | None = None
    executed_us: int | None = None


class RequestRow(msgspec.Struct, gc=False):
    """One request; each time is None until the request gets that far."""

    client: NodeId
    ticket: int
    due_us: int
    """The request's planned time."""
    offered_us: int | None = None
    """When the client got the request: later than ``due_us`` if it waited for earlier steps."""
    step: int | None = None
    """The request's position in the plan."""
    is_superseded: bool = False
    """Whether the request was refused, and the same step was sent again."""
    number: int = 0
    """The request number; 0 until it is sent."""
    digest: Digest = b""
    sent_us: int | None = None
    final_us: int | None = None
    refused_us: int | None = None
    """When it became certain that the request will never get a result, for this ``reason``."""
    reason: str = ""
    type: str = ""
    code: str = ""
    """The code of the request's result or, until it is final, of its receipt."""
    receipt: Receipt | None = None
    """The request's receipt in the agreed chain."""
    succeeded: bool = False
    """Whether the request has the code OK in the agreed chain, whatever its client was told."""
    batch: Agreement | None = None
    """The batch in which the request was first executed."""
    plan: Submission | None = None
    waited_for: int | None = None
    """The position of the last step that the request waited for, if any."""
    cleans_up: int | None = None
    """If the request undoes part of a failed verb: the index of the step at which the verb
    failed."""
    position: Position | None = None
    """The place in the agreed chain of the receipt that is the request's result."""
    chain_code: str = ""
    """The code of the receipt at ``position``. After a fork, the client may have got another
    one."""
    prompt: tuple[tuple[int, int], ...] = ()
    """(from, until) intervals in which the request waited only for earlier steps that ran on time.
    They are not counted as its own wait."""

    @property
    def detail(self) -> str:
        return self.receipt.detail if self.receipt else ""

    @property
    def start_us(self) -> int:
        """The time from which the request's wait, finality and settlement delay count."""
        if not self.prompt:
            return self.due_us
        return self.due_us + sum(until_us - from_us for from_us, until_us in self.prompt)

    @property
    def open(self) -> bool:
        return self.final_us is None and self.refused_us is None

    @property
    def is_faked(self) -> bool:
        """Whether the client was told of a success, although no validator executed the request."""
        return self.code == OK and self.batch is None

    @property
    def is_idle_payment(self) -> bool:
        """Whether this is a daily PAY_DUE for which, as far as is known, nothing was due."""
        if self.type != "PAY_DUE":
            return False
        return self.receipt is None or (self.receipt.code == OK and not self.receipt.postings)

    @property
    def is_daily(self) -> bool:
        """Whether the request is sent on every business day, even if no party has any business."""
        return self.type in _DAILY or self.is_idle_payment

    @property
    def is_credit(self) -> bool:
        """Whether the request draws or repays credit, which only funds other transactions."""
        return self.type in CREDIT_TYPES

    @property
    def workload(self) -> int | None:
        """The index of the workload that plans the request; None if no workload does."""
        return self.plan.workload if self.plan else None

    @property
    def executed_us(self) -> int | None:
        return self.batch.executed_us if self.batch else None


class RequestLog:
    """A trace subscriber with a row for each request that has been due."""

    def __init__(self, history: History) -> None:
        self.history: Final = history
        self.rows: Final[dict[Ticket, RequestRow]] = {}
        """All requests, in the order in which the clients got them."""
        self.steps: Final[dict[int, Ticket]] = {}
        """The latest request of each step of the plan, by the step's position."""
        self.held: Final[dict[int, Held]] = {}
        """The steps that are due and that their clients haven't got yet, by position."""
        self.candidates: Final[set[NodeId]] = set()
        """The nodes that currently have access as candidates for the validator set."""
        self.seats: Final[dict[int, Seat]] = {}
        """Step -> the outcome of its change of the validator set; ``seated_us`` has the time."""
        self.seated_us: Final[dict[int | None, int]] = {}
        self.lanes: Final[list[records.LaneEnded]] = []
        """One record for each customer whose move to another custodian has ended."""
        self.dropped: Final[dict[int, Dropped]] = {}
        """The steps that were never sent, because their verb ended first."""
        self.deferred: Final[dict[int, NodeId]] = {}
        """The steps that the plan skipped because a client was absent, each with that client."""
        self.absent: Final[dict[int, NodeId]] = {}
        """The steps that met an absent client, skipped or not, each with that client."""
        self.probes: Final[list[RequestRow]] = []
        """The central bank's tests of the network, which are not among ``rows``."""
        self.clean_ups: Final[list[RequestRow]] = []
        """The requests among ``rows`` that undo part of a failed verb."""
        self.batches: Final[dict[Digest, Agreement]] = {}
        self.copies: Final[set[Position]] = set()
        """The positions of surplus receipts, of requests that were decided more than once."""
        self._branch: Final = FollowedBranch()
        self.tickets: Final[Counter[NodeId]] = Counter()
        """The last ticket of each client."""
        self._unsent: Final[dict[NodeId, dict[int, RequestRow]]] = {}
        self._sent: Final[dict[tuple[NodeId, int], RequestRow]] = {}
        """The sent requests, keyed by client and request number."""
        self._by_digest: Final[dict[Digest, RequestRow]] = {}
        """The sent requests, until they have both succeeded and become final."""
        self._unclaimed: Final[dict[Digest, RequestRow]] = {}
        """The executions of requests without a row: those of Byzantine clients, and those recorded
        before they were sent, as can happen with real machines' clocks."""

    def listen(self, recorder: Recorder) -> None:
        recorder.subscribe(Offered, self._on_offered)
        recorder.subscribe(Held, self._on_held)
        recorder.subscribe(SeatDecided, self._on_seat)
        recorder.subscribe(records.LaneEnded, self.lanes.append)
        recorder.subscribe(AccessChanged, self._on_access)
        recorder.subscribe(Dropped, self._on_dropped)
        recorder.subscribe(Deferred, self._on_deferred)
        recorder.subscribe(Awaited, self._on_deferred)
        recorder.subscribe(Submitted, self._on_submitted)
        recorder.subscribe(records.Final, self._on_final)
        recorder.subscribe(Refused, self._on_refused)
        recorder.subscribe(Signed, self._on_proposed, (self.history.protocol.proposal.TYPE,))
        recorder.subscribe(Reached, self._on_prepared, ("prepared",))
        recorder.subscribe(Executed, self._on_executed)
        recorder.subscribe(Installed, self._extends_chain)

    def restart(self, branch: FollowedBranch) -> None:
        """Forgets all receipts, because another branch of a fork has become the agreed chain. The
        caller then passes each block of ``branch`` to ``on_block``."""
        self._branch.adopt(branch)
        self.copies.clear()
        for row in (*self._by_digest.values(), *self._unclaimed.values()):
            row.position, row.succeeded = None, False
            row.chain_code, row.receipt = "", None

    def sent(self, client: NodeId, number: int) -> RequestRow | None:
        """The request that a client sent under this number."""
        return self._sent.get((client, number))

    def step_of(self, request: Digest) -> int | None:
        """The position of an open ``request`` in the plan, if it has one."""
        row = self._by_digest.get(request)
        return None if row is None else row.step

    def stops(self) -> dict[int | None, str]:
        """Step -> error code, where a verb ended for a reason other than the ledger's refusal."""
        return {step: drop.code for step, drop in self.dropped.items() if drop.is_cause}

    def planned_us(self, request: Digest) -> int | None:
        """The time for which the scenario planned ``request``, if it did."""
        row = self._by_digest.get(request)
        return None if row is None or row.step is None else row.due_us

    def _on_offered(self, record: Offered) -> None:
        client, ticket = record.node, record.ticket
        due_us = record.at_us if record.planned_us is msgspec.UNSET else record.planned_us
        row = RequestRow(client, ticket, due_us, record.at_us, waited_for=waited_for(record))
        if record.cleans_up is not msgspec.UNSET:
            row.cleans_up = record.cleans_up
            self.clean_ups.append(row)
        if record.is_probe:
            self.probes.append(row)
        else:
            self.rows[client, ticket] = row
        if record.step is not msgspec.UNSET:
            self.held.pop(record.step, None)
            if earlier := self.steps.get(record.step):
                self.rows[earlier].is_superseded = True
            row.step, self.steps[record.step] = record.step, (client, ticket)
        self.tickets[client] = ticket
        self._unsent.setdefault(client, {})[ticket] = row

    def _on_held(self, record: Held) -> None:
        self.held[record.step] = record

    def _on_seat(self, record: SeatDecided) -> None:
        if record.step is not msgspec.UNSET:
            self.seats[record.step] = record.seat
            self.seated_us[record.step] = record.at_us

    def _on_access(self, record: AccessChanged) -> None:
        if record.granted:
            self.candidates.add(record.node)
        else:
            self.candidates.discard(record.node)

    def _on_dropped(self, record: Dropped) -> None:
        if record.step is not msgspec.UNSET:
            self.held.pop(record.step, None)
            self.dropped[record.step] = record

    def _on_deferred(self, record: Deferred | Awaited) -> None:
        self.absent[record.step] = record.node
        if isinstance(record, Deferred):
            self.deferred[record.step] = record.node

    def _on_submitted(self, record: Submitted) -> None:
        """Matches a sent request to its row; clients send requests in the order of queueing."""
        client = record.node
        self.history.stops.setdefault(client, [])  # it runs, even if no record has said so
        if not self._unsent.get(client):  # a trace without Offered records
            self._on_offered(Offered(record.at_us, client, self.tickets[client] + 1))
        unsent = self._unsent[client]
        row = unsent.pop(next(iter(unsent)))
        row.number, row.digest, row.sent_us = record.number, record.digest, record.at_us
        self._sent[client, record.number] = self._by_digest[record.digest] = row
        if early := self._unclaimed.pop(record.digest, None):
            row.batch, row.type, row.code = early.batch, early.type, early.code
            row.position, row.succeeded = early.position, early.succeeded
            row.chain_code, row.receipt = early.chain_code, early.receipt

    def _on_final(self, record: records.Final) -> None:
        if row := self._sent.get((record.node, record.number)):
            outcome = outcome_of(record.result) if record.code == E_DUP else None
            row.final_us = record.at_us
            row.code = intern(shown_code(record.code, outcome.detail if outcome else ""))

    def _on_refused(self, record: Refused) -> None:
        row = self._unsent.get(record.node, {}).pop(record.ticket, None)
        if row := row or self._sent.get((record.node, record.number)):
            row.refused_us, row.reason = record.at_us, record.reason

    def _batch_agreement(self, digest: Digest) -> Agreement:
        return self.batches.get(digest) or self.batches.setdefault(digest, Agreement())

    def _on_proposed(self, record: Signed) -> None:
        if (batch := self._batch_agreement(record.digest)).proposed_us is None:
            batch.proposed_us = record.at_us

    def _on_prepared(self, record: Reached) -> None:
        if (batch := self._batch_agreement(record.digest)).prepared_us is None:
            batch.prepared_us = record.at_us

    def _extends_chain(self, record: Executed | Installed) -> bool:
        return self.history.is_honest(record.node) and self._branch.take(record)

    def _on_executed(self, record: Executed) -> None:
        batch, block = self._batch_agreement(record.batch_digest), record.block
        is_agreed = block is not None and self._extends_chain(record)
        if batch.executed_us is None:
            batch.executed_us = record.at_us
        elif not is_agreed:
            return
        if block is not None:
            self.on_block(record, block, is_agreed=is_agreed)

    def on_block(self, record: Executed, block: Block, *, is_agreed: bool) -> None:
        """Notes the executions in a block, which ``is_agreed`` if it belongs to the run's chain."""
        batch = self._batch_agreement(record.batch_digest)
        for request, receipt in zip(block.batch.requests, block.receipts, strict=False):
            row = self._by_digest.get(request.digest) or self._unclaimed.setdefault(
                request.digest, RequestRow(request.sender, 0, record.at_us)
            )
            self._execute(row, batch, receipt, is_agreed)

    def _execute(
        self, row: RequestRow, batch: Agreement, receipt: Receipt, is_agreed: bool
    ) -> None:
        """Note an execution of a request, which may be executed several times. Its result is the
        first receipt that uses up its request number; a code in ``ENVELOPE`` doesn't. If there is
        no such receipt, the first one counts."""
        position = receipt.height, receipt.index
        if is_agreed:
            if row.position and receipt.code in ENVELOPE:
                self.copies.add(position)
                return
            if row.succeeded:  # executed twice, which the check `exactly-once` reports
                return
            if row.position:
                self.copies.add(row.position)
            elif self._branch.rivals:
                row.batch = batch  # an earlier execution was on another branch
            row.position, row.succeeded = position, receipt.code == OK
            row.receipt = receipt
            row.chain_code = shown_code(receipt.code, receipt.detail)
        elif row.batch:
            return
        row.batch, row.type = row.batch or batch, receipt.type
        if row.final_us is None:
            row.code = shown_code(receipt.code, receipt.detail)


def count_refusals(block: Block, copies: Container[Position]) -> int:
    """The number of users' requests whose result is a refusal in ``block``."""
    return sum(
        receipt.code != OK and (receipt.height, receipt.index) not in copies
        for receipt in user_receipts(block)
    )


def waited_for(record: Offered | Held) -> int | None:
    """The position of the step that a step has waited for, if any."""
    return None if record.waited_for is msgspec.UNSET else record.waited_for
