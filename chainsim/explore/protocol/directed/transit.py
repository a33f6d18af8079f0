"""Holds the messages of a directed run until a step delivers them, and notes what nodes say.

Nothing is lost for good. A message that one scene holds back can still arrive in a later one.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Hashable
from typing import Final, NamedTuple

from chainsim.explore.protocol.directed.colours import Colours, Statement
from chainsim.explore.protocol.directed.habits import Habits
from chainsim.protocol_run.kernel import Kernel
from chainsim.protocol_run.lies import Lies
from chainsim.protocol_run.messages import Message
from chainsim.protocol_run.process import Process

Phase = tuple[int, int, str]
"""The index, round and kind that the messages of one phase share."""


class Mail(NamedTuple):
    """One copy of a message."""

    message: Message
    receiver: str


def phase_of(message: Message) -> Phase:
    """The phase to which a message belongs."""
    return message.index, message.round, message.kind


class Transit:
    """The messages under way. ``Driver`` adds the steps that send and deliver them."""

    def __init__(self, kernel: Kernel, habits: Habits) -> None:
        self.kernel: Final = kernel
        self.habits: Final = habits
        self.lies: Final = Lies(kernel)
        self.colours: Final = Colours(kernel, self.lies)
        self.acting: Final = {id_: kernel.processes[id_] for id_ in kernel.ids}
        """The process that acts for each validator. That of a Byzantine one may be its twin."""
        self.group: list[str] = list(kernel.ids)
        """The validators that hear each other at present."""
        self.queue: list[Mail] = []
        """The messages within the group, oldest first."""
        self.held_back: Final[dict[Mail, None]] = {}
        self.said: Final[dict[str, set[Statement]]] = defaultdict(set)
        """The statements of each process, across its restarts."""
        self.rounds: Final[dict[str, int]] = defaultdict(int)
        """The round in which each process is, by its statements. Its term may count otherwise."""
        self.reached: Final[dict[str, tuple[int, int]]] = {}
        """The highest index and round of each process's new statements since its last boot."""
        self.news = 0
        """The number of new statements and decisions of honest nodes."""
        self.statements: Final[list[Statement]] = []
        """The new statements of honest nodes that have a colour, oldest first."""

    @property
    def members(self) -> list[Process]:
        """The processes that act for the group."""
        return [self.acting[id_] for id_ in self.group]

    @property
    def latest_colour(self) -> int:
        return self.statements[-1].colour if self.statements else 0

    def colour(self, message: Message) -> int:
        """The colour of a message. Chatter has none, whichever tokens it forwards."""
        if message.kind in self.habits.chatter:
            return 0
        return self.colours.statement(message).colour

    def support(self, process: str, colour: int) -> int:
        """The number of a process's statements that share a token with a colour."""
        return sum(1 for statement in self.said[process] if statement.colour & colour)

    def new_statements(self, process: Process, sent: list[Message], cause: int) -> set[Statement]:
        """The statements in the messages of a trial that the process itself has never made."""
        statements = set()
        for message in sent:
            if message.is_labelled and message.kind not in self.habits.chatter:
                statements.add(self.colours.statement(message, cause))
        return statements - self.said[process.name]

    def begins_round(self, message: Message) -> bool:
        """Whether a message that is yet to be sent is its sender's first of a later round."""
        if not message.is_labelled or message.round <= self.rounds[message.sender]:
            return False
        said = self.said[message.sender]
        return not any((old.position, old.round) == (message.index, message.round) for old in said)

    def send(self, message: Message, cause: int = 0, *, is_resend: bool = False) -> None:
        """Put a message on its way, which an event of the colour ``cause`` has made a node send."""
        if message.kind not in self.habits.chatter:
            self._note(message, self.colours.statement(message, cause))
        is_from_group = message.id in self.group
        for receiver in message.to:
            # An attacker hears all that the group means for it, wherever it stands.
            if is_from_group and (receiver in self.group or receiver in self.kernel.byzantine):
                self.queue.append(Mail(message, receiver))
            elif not is_resend:
                self.held_back[Mail(message, receiver)] = None

    def _note(self, message: Message, statement: Statement) -> None:
        self.colours.note_spoken(message.sender, statement.colour)
        said = self.said[message.sender]
        if statement in said:
            return
        said.add(statement)
        position = message.index, message.round
        # A forwarded certificate of an earlier round takes no node back.
        if message.is_labelled and position >= self.reached.get(message.sender, position):
            self.reached[message.sender] = position
            self.rounds[message.sender] = message.round
        if message.id not in self.kernel.byzantine:
            self.news += 1
            if statement.colour:
                self.statements.append(statement)

    def hold_back(self, start: int = 0) -> list[Mail]:
        """Take the messages from a place on out of the queue, and return them."""
        mails = self.queue[start:]
        self.held_back.update(dict.fromkeys(mails))
        del self.queue[start:]
        return mails

    def take_phase(self) -> list[Mail]:
        """Take the oldest phase out of the queue. It counts as held back until it is delivered."""
        phase = phase_of(self.queue[0].message)
        distinct: dict[Hashable, Mail] = {}
        others = []
        for mail in self.queue:
            message = mail.message
            if phase_of(message) != phase:
                others.append(mail)
                continue
            # Resends pile up behind a phase that is held back, and one copy of each is enough.
            key: Hashable = message.sender, mail.receiver, self.colour(message)
            if key in distinct and distinct[key].message.payload != message.payload:
                key = mail
            distinct.setdefault(key, mail)
            self.held_back.pop(mail, None)
        self.queue = others
        self.held_back.update(dict.fromkeys(distinct.values()))
        return list(distinct.values())
