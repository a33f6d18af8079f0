"""Builds the trace of a finished run that tested a user's consensus protocol on its own.

Such a run has no ledger or clients. The ``Kernel`` that drives it keeps only a *journal* of what
each node received and did. This module converts the journal to the trace records of a full
simulation, so that the timeline, the exports and the statistics work for both kinds of run.

A *turn* is one event at a node, together with the node's actions in response. A *milestone* is a
step of progress, such as an election or a commit. The decision at log index n is recorded as block
n.
"""

from typing import Final

from chainsim.simulation.status import MessageCounts
from chainsim.support.text.foreign import sanitise_text
from chainsim.trace.recorder import Recorder
from chainsim.trace.records import (
    Executed,
    Handled,
    NodeChanged,
    Reached,
    Signed,
    TimerExpired,
    Violation,
)
from chainsim.users_protocols.external import wire
from chainsim.users_protocols.external.rules import COMMITTED, NodeRules
from chainsim.users_protocols.protocol_run import journal
from chainsim.users_protocols.protocol_run.kernel import Kernel
from chainsim.users_protocols.protocol_run.messages import Message
from chainsim.users_protocols.protocol_run.routes import Routes, message_type_name
from chainsim.users_protocols.protocol_run.run import Finished
from chainsim.users_protocols.protocol_run.traffic import Traffic
from chainsim.users_protocols.protocol_run.turns import Turn, turns_of
from consensus.declaring.external import NOTE
from consensus.effects import Milestone


def trace(finished: Finished, recorder: Recorder) -> MessageCounts:
    """Pass a run's records to the recorder, in the order of their times. The run must have kept its
    journal. Returns the counts of its messages, even if the recorder doesn't record messages."""
    kernel = finished.kernel
    turns = turns_of(kernel)
    routes = Routes(turns, finished.first_healthy_step)
    milestones = _Milestones(kernel, recorder)
    # Messages are most of the work, and only the timeline and the report need their contents.
    needs_traffic = recorder.messages or recorder.has_subscribers(Handled)
    traffic = Traffic(kernel, routes, recorder) if needs_traffic else None
    for turn in turns:
        milestones.of_event(turn)
        if traffic is not None:
            traffic.of_turn(turn)
        for action in turn.actions:
            milestones.of_action(turn, action)
    for check in kernel.judge.results():
        for finding in check.findings:
            recorder.note(Violation(finding.at_us, finding.node, check.name, finding.what))
    return routes.counts()


class _Milestones:
    """Records the boots, crashes, timers, sends, elections and decisions of a run."""

    def __init__(self, kernel: Kernel, recorder: Recorder) -> None:
        self._kernel: Final = kernel
        self._recorder: Final = recorder
        self._running: Final[dict[str, NodeRules]] = {}
        """For each running node, the ``NodeRules`` that track its term and height, and that derive
        milestones from what it reports."""

    def of_event(self, turn: Turn) -> None:
        """Records the boot, crash or timeout that began a turn."""
        node, event = turn.process.name, turn.event
        if isinstance(event, journal.Booted):
            # ``NodeRules`` raises if an honest node breaks the protocol's contract. The run has
            # already reported that, so declare every node Byzantine, for which nothing is raised.
            rules = NodeRules(self._kernel.shared, turn.process.id, is_byzantine=True)
            rules.begin(event.boot, self._kernel.program.greeting, lambda _reason: None)
            self._running[node] = rules
            self._recorder.record(NodeChanged(turn.at_us, node, "up"))
        elif isinstance(event, journal.Crashed | journal.Restarted) and node in self._running:
            del self._running[node]
            self._recorder.record(NodeChanged(turn.at_us, node, "down"))
        elif isinstance(event, journal.Expired):
            self._recorder.record(TimerExpired(turn.at_us, node, event.timer))

    def of_action(self, turn: Turn, action: Message | wire.Effect) -> None:
        """Records one of a turn's actions: a sent message, a note, or a report of progress."""
        at_us, node = turn.at_us, turn.process.name
        record, rules = self._recorder.record, self._running[node]
        if isinstance(action, Message):
            if action.to:  # a message only to the node itself is never signed
                record(
                    Signed(
                        at_us, node, message_type_name(action), 0, action.round, action.index, b""
                    )
                )
            return
        if isinstance(action, wire.Note):
            note = Reached(at_us, node, NOTE, rules.term, 0, b"", sanitise_text(action.text))
            self._recorder.note(note)
            return
        height = rules.decided
        for fact in rules.report(action):
            # For a Byzantine node, the rules return only milestones.
            assert isinstance(fact, Milestone)
            index, digest = fact.sequence, fact.digest
            record(Reached(at_us, node, fact.event, fact.view, index, digest, fact.cause))
            # A new decision is also an executed block. Its hashes are empty, as there is no ledger.
            if fact.event == COMMITTED and index > height:
                record(Executed(at_us, node, index, b"", b"", b"", digest, 0, replayed=False))
