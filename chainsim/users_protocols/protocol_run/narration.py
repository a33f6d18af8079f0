"""Turns the event log of a run of a user's protocol into a short timeline for people to read.

The *kernel* (the simulator that ran the protocol) logs every send, delivery, timer and decision in
its *journal*. The timeline has one ``Line`` for each broadcast or other action. Equal actions of
several nodes share a line, and a delivery is shown on the line of its send.

Merging must not reorder the events of any one node. So an event joins an earlier line only if its
node appears in no line after that one. Messages that had no effect are left out, unless they are
the first to carry a block. A *token* is a client's request, and a *lie* is a forged message.
"""

from collections import defaultdict
from dataclasses import dataclass, field
from typing import Any, Final

from msgspec.structs import replace

from chainsim.results.values.schedule import Arrival, FalseField, Line
from chainsim.users_protocols.external import wire
from chainsim.users_protocols.external.port import INDEX_FIELDS, TERM_FIELDS
from chainsim.users_protocols.protocol_run import journal
from chainsim.users_protocols.protocol_run.blocks import Blocks
from chainsim.users_protocols.protocol_run.kernel import Kernel
from chainsim.users_protocols.protocol_run.messages import Message
from chainsim.users_protocols.protocol_run.notation import Notation
from chainsim.users_protocols.protocol_run.process import Process
from nodes.byzantine.forging.signed_parts import Layout, json_children

MAX_ENTRIES: Final = 20_000
"""Only this many entries at the end of the journal are shown."""
PHASE_FIELDS: Final = ("phase", "step", "stage")
"""The message fields that usually name a phase of a round, if one message type serves several."""
MAX_FORGOTTEN: Final = 3
"""The number of a node's attributes whose lost values a restart's line shows, shortest first."""


@dataclass
class _Draft:
    """A line that further nodes and deliveries may join."""

    line: Line
    nodes: list[str] = field(default_factory=list)
    arrivals: dict[str, list[str]] = field(default_factory=dict)
    messages: list[Message] = field(default_factory=list)
    tokens: dict[str, str] = field(default_factory=dict)


class Teller:
    """Builds the timeline of one run. ``notation`` collects the short names that it gives to blocks
    and values, and is complete once ``lines`` has returned."""

    def __init__(self, kernel: Kernel, length: int | None = None) -> None:
        """With a ``length``, only that many entries at the start of the journal are used."""
        assert kernel.journal is not None
        self._kernel: Final = kernel
        # The timeline shows what a boot or a disk sync leads to, but not the event itself.
        untold = journal.Booted, journal.SyncDone
        entries = [entry for entry in kernel.journal[:length] if not isinstance(entry[1], untold)]
        self._entries: Final = entries[-MAX_ENTRIES:]
        layout = Layout(kernel.program.greeting.signers, kernel.ids)
        self.notation: Final = Notation(layout, kernel.tokens, Blocks(kernel, self._entries))
        self._drafts: Final[list[_Draft]] = []
        self._last_alike: Final[dict[Line, int]] = {}
        """A line's content -> the number of the last draft with that content."""
        self._last_line: Final[dict[str, int]] = defaultdict(int)
        """The number of the last line in which each process appears."""
        self._line_of: Final[dict[Message, int]] = {}
        self._timers: Final[dict[str, journal.Expired]] = {}
        """The expired timer of each process, while no line has mentioned it."""
        self._receivers: Final[dict[Message, list[Process]]] = defaultdict(list)
        self._position = 0, 0
        """The highest index and round so far."""
        self._parents: Final[dict[str, str]] = {}
        """The digest of a decided block -> that of its parent."""
        for process, event in self._entries:
            if isinstance(event, journal.Received):
                self._receivers[event.message].append(process)

    def lines(self) -> tuple[Line, ...]:
        shown = self._effective_messages()
        for process, event in self._entries:
            if isinstance(event, Message):
                if event in shown:
                    self._add_send_line(process, event)
            elif isinstance(event, journal.Received):
                if event.message in shown:
                    self._received(process, event.message)
            elif isinstance(event, journal.Expired):
                self._mention_timer(process)
                self._timers[process.name] = event
            elif isinstance(event, journal.Offered):
                self._mention_timer(process)
                draft = self._add(process, Line(action="token", nodes=()))
                draft.tokens[process.name] = event.token
            elif line := self._other_line(process, event):
                self._add_event(process, replace(line, blocks=self.notation.definitions()))
        for process in self._kernel.processes.values():
            self._mention_timer(process)
        return tuple(map(self._finished, self._drafts))

    def _effective_messages(self) -> set[Message]:
        """The messages that are worth showing."""
        # First, those that another process received. A message that only its sender received also
        # counts, if it made the sender write to disk or decide.
        effective = set()
        handling: Message | None = None
        for process, event in self._entries:
            if isinstance(event, journal.Received):
                handling = event.message
                if process.name != handling.sender or handling.is_lie:
                    effective.add(handling)
            elif isinstance(event, wire.Write | wire.Replace | wire.Decide) and handling:
                effective.add(handling)
            elif not isinstance(event, Message | wire.Line):
                handling = None

        # Second, other senders' messages with the same text, once each, to show all who sent it.
        scratch = self.notation.scratch()
        texts = {
            message: (message.index, message.round, self._format_message(message, scratch, True))
            for message in self._receivers
        }
        said = {(message.sender, texts[message]) for message in effective}
        echoed = {text for _, text in said}
        for message, text in texts.items():
            if text in echoed and (message.sender, text) not in said:
                said.add((message.sender, text))
                effective.add(message)

        # Third, the first message to carry each block, even if it reached no other process.
        carried: set[str] = set()
        for _, event in self._entries:
            if isinstance(event, Message):
                names = scratch.blocks_in(self._kernel.program.document(event.payload))
                if not carried.issuperset(names):
                    carried.update(names)
                    effective.add(event)
        return effective

    def _format_message(self, message: Message, notation: Notation, omits_labels: bool) -> str:
        """Format a message. With ``omits_labels``, fields that repeat its index or round are left
        out."""
        labels = dict.fromkeys(TERM_FIELDS, message.round) | dict.fromkeys(
            INDEX_FIELDS, message.index
        )
        document = self._kernel.program.document(message.payload)
        return notation.message(message.kind, document, labels if omits_labels else {}, message.id)

    def _add(self, process: Process, line: Line) -> _Draft:
        """Add ``process`` to the last equal line, if that keeps its events in order, or else to a
        new line. Returns that line's draft."""
        line = replace(line, blocks=line.blocks + self.notation.definitions())
        number = self._last_alike.get(line, -1)
        if number < self._last_line[process.name] or process.name in self._drafts[number].nodes:
            number = self._last_alike[line] = len(self._drafts)
            self._drafts.append(_Draft(line))
        self._last_line[process.name] = number
        self._drafts[number].nodes.append(process.name)
        return self._drafts[number]

    def _add_event(self, process: Process, line: Line) -> None:
        """Add a line for an event that is no message.

        On ordered links, a crash, restart or reset drops the messages in flight. No later delivery
        may then be merged into an earlier line, so the line counts as involving every process."""
        resets_links = self._kernel.is_ordered and line.action in ("crash", "restart", "reset")
        concerned = [*self._kernel.processes.values()] if resets_links else [process]
        for other in concerned:
            self._mention_timer(other)
        self._last_line[process.name] = max(self._last_line[other.name] for other in concerned)
        self._add(process, line)
        for other in concerned:
            self._last_line[other.name] = self._last_line[process.name]

    def _mention_timer(self, process: Process) -> None:
        """Add a line for the process's expired timer, if no message has shown it. A timer that only
        expired along with others, and not by a step of its own, is left out."""
        expired = self._timers.pop(process.name, None)
        if expired is not None and expired.is_alone:
            subject = self.notation.text(expired.timer)
            self._add(process, Line(action="timer", nodes=(), subject=subject))

    def _message_line(self, action: Any, message: Message) -> Line:
        """Build the line for a message. Its index and round go into the line's own fields, for the
        margin, unless the message states no round or belongs to an earlier one."""
        position = max(self._position[0], message.index), message.round
        is_current = message.is_labelled and position >= self._position
        if is_current:
            self._position = position
        subject = self._format_message(message, self.notation, is_current)
        if not is_current:
            return Line(action=action, nodes=(), subject=subject)
        return Line(
            action=action, nodes=(), subject=subject, index=message.index, round=message.round
        )

    def _add_send_line(self, process: Process, message: Message) -> None:
        expired = self._timers.pop(process.name, None)
        timer = self.notation.text(expired.timer) if expired else ""
        draft = self._add(process, replace(self._message_line("send", message), timer=timer))
        draft.messages.append(message)
        self._line_of[message] = self._last_line[process.name]

    def _received(self, process: Process, message: Message) -> None:
        if process.name == message.sender and not process.is_byzantine:
            return  # an honest node always gets its own messages at once
        self._mention_timer(process)
        number = self._line_of.get(message, -1)
        is_repeated = number >= 0 and message.sender in self._drafts[number].arrivals.get(
            process.name, ()
        )
        if number < self._last_line[process.name] or is_repeated:
            # The delivery can't join the line of its send, so it goes on a "late" line.
            subject = ("false " if message.is_lie else "") + (message.kind or "message")
            document = self._kernel.program.document(message.payload)
            for field_name in PHASE_FIELDS:
                if field_name in json_children(document):
                    subject += f"({field_name}={self.notation.value(document[field_name])})"
            round_ = message.round if message.is_labelled else None
            line = Line(action="late", nodes=(), subject=subject, index=message.index, round=round_)
            line = replace(line, carried=self.notation.blocks_in(document))
            number = self._last_alike.get(line, -1)
            if number < self._last_line[process.name]:
                number = self._last_alike[line] = len(self._drafts)
                self._drafts.append(_Draft(line))
            if message.sender not in self._drafts[number].nodes:
                self._drafts[number].nodes.append(message.sender)
        self._last_line[process.name] = number
        self._drafts[number].arrivals.setdefault(process.name, []).append(message.sender)

    def _other_line(self, process: Process, event: object) -> Line | None:
        """The line for an event that is no message; None if none is left to add."""
        text = self.notation.text
        if isinstance(event, journal.Lied):
            self._add_forgery_line(process, event)
        elif isinstance(event, journal.Crashed):
            return Line(action="crash", nodes=())
        elif isinstance(event, journal.Restarted):
            return Line(action="restart", nodes=(), lost=self._describe_losses(event))
        elif isinstance(event, journal.LinkReset):
            return Line(action="reset", nodes=(), subject=event.peer)
        elif isinstance(event, wire.Note):
            return Line(action="note", nodes=(), subject=text(event.text))
        elif isinstance(event, wire.Decide) and not process.is_byzantine:
            return self._decision_line(event)
        return None

    def _decision_line(self, decide: wire.Decide) -> Line:
        text = self.notation.text
        subject = "a no-op" if decide.token is None else text(decide.token)
        if decide.digest is not None:
            subject += f" as block {self.notation.value(decide.digest)}"
        chain = []
        if decide.digest is not None and decide.parent is not None:
            self._parents[decide.digest] = decide.parent
            chain = [decide.digest]
            while chain[-1] in self._parents and len(chain) <= decide.index:
                chain.append(self._parents[chain[-1]])
        names = tuple(map(text, reversed(chain)))
        return Line(action="decide", nodes=(), subject=subject, index=decide.index, chain=names)

    def _add_forgery_line(self, liar: Process, lie: journal.Lied) -> None:
        """Add a line for a forged message (``lie.false``), with the fields in which it differs from
        the genuine one (``lie.true``). A forgery that no process received is left out."""
        if lie.false not in self._receivers:
            return
        self._mention_timer(liar)
        line = self._message_line("lie", lie.false)
        if lie.true.id != liar.id:
            line = replace(line, model=_describe_message(lie.true))
        fields = []
        for name, true, false, origin in lie.fields:
            changed = FalseField(
                name=name, true=self.notation.value(true), false=self.notation.value(false)
            )
            if isinstance(origin, Message):
                fields.append(replace(changed, source=_describe_message(origin)))
            else:
                fields.append(replace(changed, operation=origin))
        self._add(liar, replace(line, fields=tuple(fields)))
        self._line_of[lie.false] = self._last_line[liar.name]

    def _describe_losses(self, restart: journal.Restarted) -> tuple[str, ...]:
        """Describe what a node lost in a restart: unsynced writes, blocks and values in memory."""
        if restart.amnesia:
            return ("its whole disk",)
        value, program = self.notation.value, self._kernel.program
        lost = []
        for write in restart.lost_writes:
            records = [write.data] if isinstance(write, wire.Write) else write.records
            lost += [f"the unsynced record {value(program.document(record))}" for record in records]
        if restart.lost_decisions > 0:
            lost.append(f"the last {restart.lost_decisions} blocks of its ledger")
        scratch = self.notation.scratch()
        before, after = restart.before, restart.after
        changed = [name for name in before if before[name] not in (after.get(name), [], {})]
        changed.sort(key=lambda name: len(scratch.value(before[name])))
        for name in changed[:MAX_FORGOTTEN]:
            rest = f" (now {value(after[name])})" if after.get(name) else ""
            lost.append(f"{name}={value(before[name])}{rest}")
        if len(changed) > MAX_FORGOTTEN:
            lost.append(f"all or part of its {', '.join(changed[MAX_FORGOTTEN:])}")
        return tuple(lost)

    def _finished(self, draft: _Draft) -> Line:
        """Complete a line with its nodes, its deliveries and the addressees that it missed."""
        order = list(self._kernel.processes).index
        missed: set[str] = set()
        for message in draft.messages:
            missed.update(id_ for id_ in message.to if id_ != message.id)
        for message in draft.messages:
            missed -= {process.id for process in self._receivers[message]} - {message.id}
        nodes = sorted(draft.nodes, key=order)
        tokens = tuple(
            self.notation.text(draft.tokens[node]) for node in nodes if node in draft.tokens
        )
        return replace(
            draft.line,
            nodes=tuple(nodes),
            subject=draft.line.subject or ", ".join(tokens),
            tokens=tokens,
            arrivals=tuple(
                Arrival(node, tuple(draft.arrivals[node]))
                for node in sorted(draft.arrivals, key=order)
            ),
            missed=tuple(sorted(missed, key=order)),
        )


def _describe_message(message: Message) -> str:
    of_round = f" of round {message.round}" if message.is_labelled else ""
    return f"{message.sender}'s {message.kind or 'message'}{of_round}"
