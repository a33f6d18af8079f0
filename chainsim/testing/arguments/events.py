"""The events that a test can wait for, as in ``cluster.run_until("prepared", node="r2")``.

A simulation emits a *trace* of records. ``occurrence_of`` translates a record to a named event, and
``Watch`` counts the events that match a wait. A *milestone* is an event that the consensus protocol
itself reports, such as "prepared". The ``refuse_*`` functions raise ``WrongUse`` for waits that
prove less than they seem to.
"""

from collections.abc import Collection, Container, Iterable
from typing import Final, NamedTuple

import msgspec

from chainsim.checks.results import outcome_of
from chainsim.support.text.prose import first_few, join_with_and
from chainsim.testing.errors import WrongUse
from chainsim.trace import records
from chainsim.trace.records import DIVERGED, STILL_DIVERGED, VIEW_CHANGE_REQUESTED, Record
from consensus.declaration import LEADER_ELECTED, Declaration
from consensus.declaring.external import INVALID_DECISION, NOTE, PARENT
from consensus.types import TWIN, NodeId, Sequence, View, original_of
from scenarios.tables.expect_spec import MILESTONES

# The filters of `run_until` that make sense for an event: all three for a step of consensus, and
# two for an event about a block, which has no view.
_SLOT: Final = ("view", "sequence", "height")
_BLOCK: Final = ("sequence", "height")

EVENTS: Final[dict[str, tuple[str, ...]]] = {
    **dict.fromkeys((*MILESTONES, VIEW_CHANGE_REQUESTED, DIVERGED, STILL_DIVERGED), _SLOT),
    **dict.fromkeys(("state-transfer-started", "state-pieces-fetched", "state-transferred"), _SLOT),
    **dict.fromkeys((INVALID_DECISION, NOTE, PARENT, "signed", "executed"), _SLOT),
    **dict.fromkeys(("height", "final", "installed", "proven"), _BLOCK),
    "submitted": ("sequence",),
    **dict.fromkeys(("up", "down", "paused", "resumed", "moved"), ()),
    **dict.fromkeys(("timer-fired", "persisted", "accused", "fault-began", "fault-ended"), ()),
}
"""The events of ``run_until``, each with its filters besides ``node``. A protocol may declare more.
``final`` means that a client has its result, and ``up`` that a process starts.

A validator's event is seen only once it is durable. To inject a fault before the fsync, use
``when``.
"""
OF_CLIENTS: Final = ("submitted", "final")
"""The events that happen at a client, and not at a validator."""
_OF_PBFT_AND_QBFT: Final = (
    "pre-prepare-accepted",
    "prepared",
    "checkpoint-stable",
    "view-change-started",
    "new-view-entered",
    "epoch-entered",
    "state-transfer-started",
    "state-pieces-fetched",
    "state-piece-refused",
    "state-transferred",
    "installed",
    "accused",
)
"""The events that PBFT and QBFT always report, whereas other protocols may or may not."""


class Filters(NamedTuple):
    """The keyword arguments of ``run_until`` that an event must match; None accepts any value."""

    node: NodeId | None
    view: View | None
    sequence: Sequence | None
    height: Sequence | None


class Occurrence(NamedTuple):
    """The event that a trace record stands for. A value that the event lacks is None."""

    event: str
    view: View | None = None
    sequence: Sequence | None = None
    height: Sequence | None = None


def refuse_ignored_filters(event: object, filters: Filters, count: int) -> None:
    """Refuse a filter that doesn't apply to ``event``, which is a name or a predicate."""
    given = [name for name, value in filters._asdict().items() if value is not None]
    if count != 1:
        given.append("count")
    subject = "a predicate"
    applicable: tuple[str, ...] = ()
    if not callable(event):
        subject = f'the event "{event}"'
        applicable = ("node", "count", *EVENTS.get(str(event), _SLOT))
    for name in given:
        if name not in applicable:
            raise WrongUse(f"`{name}` is ignored for {subject}: leave it out")
    if count < 1 and not callable(event):
        raise WrongUse(f"count={count} doesn't wait for {subject}: count from 1")


def refuse_if_never_reported(event: str, protocol: Declaration, trace: Iterable[Record]) -> None:
    """Refuse a wait that may have timed out only because the protocol never reports ``event``."""
    if _is_declared(event, protocol):
        return
    if any(seen.event == event for seen in filter(None, map(occurrence_of, trace))):
        return
    raise WrongUse(
        f'this protocol neither declares "{event}" nor has reported it, so the time-out proves '
        "nothing: wait for a condition instead, such as a change of c.leader or c.views"
    )


def refuse_if_no_such_request(event: str, filters: Filters, trace: Iterable[Record]) -> None:
    """Refuse a wait that timed out because its ``sequence`` was probably meant as a block's."""
    number = filters.sequence
    if event != "final" or number is None or filters.height is not None:
        return
    if not any(isinstance(sent, records.Submitted) and sent.number == number for sent in trace):
        raise WrongUse(
            f'for "final", sequence={number} is the number that a client gave its request, and no '
            f"request has it. To wait for a block, write height={number}"
        )


def _is_declared(event: str, protocol: Declaration) -> bool:
    """Whether the protocol is known to report ``event`` whenever it happens. If so, a wait that
    timed out proves that the event did not happen."""
    if event == LEADER_ELECTED:
        # A hosted protocol (a user's ``Node`` or external program) need not have or name leaders.
        return protocol.elects and not protocol.is_hosted
    if event in (INVALID_DECISION, PARENT):
        return protocol.is_hosted
    if event in protocol.milestones or event not in _OF_PBFT_AND_QBFT:
        return True
    return protocol.speaks_pbft_or_qbft


def refuse_if_count_met_by_few(watch: Watch, validators: Collection[NodeId]) -> None:
    """Refuse a likely mistake: with four validators, ``count=4`` suggests a wait for each of them,
    but it was satisfied because one validator had the event twice and another not at all."""
    nodes = set(watch.met_by)
    if any(node.endswith(TWIN) and node not in validators for node in nodes):
        nodes = set(map(original_of, nodes))  # a twin's event counts for its validator
    if len(watch.met_by) == len(validators) and nodes < set(validators) and not watch.filters.node:
        missing = join_with_and(first_few(node for node in validators if node not in nodes))
        text = f'count={len(validators)} counts events, and no "{watch.event}" came from {missing}'
        raise WrongUse(f"{text}: add height= or node=, or wait for a condition")


def occurrence_of(record: Record) -> Occurrence | None:
    """Return the event that a record stands for, or None if tests can't wait for it. For example,
    they can't wait for a single message, or for a block that a restart reads from disk."""
    match record:
        case records.Signed(view=view, sequence=block):
            return Occurrence("signed", view, block, block)
        case records.Reached(event=event, view=view, sequence=block):
            return Occurrence(event, view, block, block)
        case records.Executed(replayed=False, sequence=block):
            view = record.block.certificate.view if record.block is not None else 0
            return Occurrence("executed", view, block, block)
        case records.Installed(replayed=False, sequence=block):
            return Occurrence("installed", None, block, block)
        case records.Proven(sequence=block):
            return Occurrence("proven", None, block, block)
        case records.Final(number=number):
            outcome = outcome_of(record.result)
            return Occurrence("final", None, number, outcome.height if outcome else 0)
        case records.Submitted(number=number):
            return Occurrence("submitted", None, number)
        case records.NodeChanged(state=state):
            return Occurrence(state)
        case records.FaultChanged(active=active):
            return Occurrence("fault-began" if active else "fault-ended")
        case _:
            name = _PLAIN_EVENTS.get(type(record))
            return Occurrence(name) if name else None


_PLAIN_EVENTS: Final[dict[type[Record], str]] = {
    records.TimerExpired: "timer-fired",
    records.Persisted: "persisted",
    records.Moved: "moved",
    records.Accused: "accused",
}


class Watch(msgspec.Struct):
    """A predicate on trace records that becomes true after ``left`` more matching records."""

    event: str
    filters: Filters
    left: int
    replayed: Container[Record]
    """The records with which a restarted node repeats milestones from before its crash. They don't
    count as new events."""
    met_by: list[NodeId] = []
    """The node of each matching record so far."""

    def __call__(self, record: Record) -> bool:
        if self.matches(record):
            self.left -= 1
            self.met_by.append(record.node)
        return self.left <= 0

    def matches(self, record: Record) -> bool:
        """Whether a record is an occurrence of the event that passes the filters."""
        node, view, sequence, height = self.filters
        nodes = record.nodes if isinstance(record, records.FaultChanged) else (record.node,)
        if node is not None and node not in nodes:
            return False
        actual = occurrence_of(record)
        if actual is None:
            return False
        if self.event == "height":  # any block from that height on
            lowest = max(sequence or 0, height or 0)
            return actual.event == "executed" and (actual.height or 0) >= lowest
        if actual.event != self.event or record in self.replayed:
            return False
        pairs = (view, actual.view), (sequence, actual.sequence), (height, actual.height)
        return all(None in (expected, value) or expected == value for expected, value in pairs)

    def __str__(self) -> str:
        parts = [f'"{self.event}"']
        phrases = "at", "in view", "for sequence", "at height"
        for phrase, value in zip(phrases, self.filters, strict=True):
            if value is not None:
                parts.append(f"{phrase} {value}")
        if self.left > 1:
            parts.append(f"({self.left} times more)")
        return " ".join(parts)
