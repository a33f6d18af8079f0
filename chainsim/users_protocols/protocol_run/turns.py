"""Adds times to a kernel's journal, and groups its entries into *turns*: an event at a node, with
the actions that answer it.

The *kernel* runs a user's consensus protocol alone, without a ledger or clients, one *step* (such
as a delivery) at a time. Its *journal* lists all events and actions.
"""

from itertools import pairwise
from typing import Final, NamedTuple

from chainsim.users_protocols.external import wire
from chainsim.users_protocols.protocol_run import journal
from chainsim.users_protocols.protocol_run.kernel import Kernel
from chainsim.users_protocols.protocol_run.messages import Message
from chainsim.users_protocols.protocol_run.process import Process


class Turn(NamedTuple):
    """An event at a process, with the actions by which the process has answered it."""

    at_us: int
    step: int
    """The index of the kernel's step that the event belongs to; -1 for the initial boots."""
    process: Process
    event: journal.Event
    actions: list[Message | wire.Effect]


class TimedJournal(list[journal.Entry]):
    """A journal that notes the time and the step of each entry, so that the kernel need not."""

    def __init__(self, kernel: Kernel) -> None:
        super().__init__()
        self._kernel: Final = kernel
        self._stamps: Final[list[tuple[int, int]]] = []

    def append(self, entry: journal.Entry) -> None:
        super().append(entry)
        # After a violation, the kernel still logs events but not their actions. Give those events
        # no stamp, so that `turns` leaves them out.
        if not self._kernel.judge.has_failed:
            self._stamps.append((self._kernel.now_us, len(self._kernel.taken) - 1))

    def turns(self) -> list[Turn]:
        """The turns up to the first violation, in the order of their times.

        The journal itself may not be in that order, because each node has its own clock. Sorting
        keeps each node's turns in order, and each message's sending before its arrivals.
        """
        turns = []
        answering: dict[Process, Turn] = {}
        for (at_us, step), (process, event) in zip(self._stamps, self, strict=False):
            if isinstance(event, journal.Event):
                turns.append(Turn(at_us, step, process, event, []))
                if isinstance(event, journal.Handled):
                    answering[process] = turns[-1]
            else:
                answering[process].actions.append(event)
        return sorted(turns, key=lambda turn: turn.at_us)


def turns_of(kernel: Kernel) -> list[Turn]:
    """The turns of a run whose kernel has kept a ``TimedJournal``."""
    assert isinstance(kernel.journal, TimedJournal)
    turns = kernel.journal.turns()
    if not kernel.is_piped:
        # A protocol written as a Python `Node` has no handler for a finished disk sync. The sync
        # only releases actions that an earlier handler had asked for. If that handler ran in the
        # same step, as with a fast disk, show the actions as its own.
        for handler, turn in pairwise(turns):
            if isinstance(turn.event, journal.SyncDone) and turn.step == handler.step:
                handler.actions.extend(turn.actions)
                turn.actions.clear()
    return turns
