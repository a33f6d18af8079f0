"""The state that the kernel keeps for one running copy of a validator.

The *kernel* runs a user's consensus protocol alone, without a ledger or clients, one *step* (such
as a delivery) at a time. A *twin* is a second copy of a Byzantine validator, and a *trial* tries
events on a copy of a node.
"""

from __future__ import annotations

from collections import deque
from heapq import heappop
from typing import Any, Final

from chainsim.users_protocols.external.rules import NodeRules, SharedRun
from chainsim.users_protocols.protocol_run.disk import Disk
from chainsim.users_protocols.protocol_run.messages import Message
from chainsim.users_protocols.protocol_run.programs.program import Instance


class Process(NodeRules):
    """A validator, or the twin of a Byzantine one, across its restarts."""

    def __init__(
        self, run: SharedRun, name: str, id_: str, place: int, *, is_byzantine: bool
    ) -> None:
        super().__init__(run, id_, is_byzantine=is_byzantine)
        self.name: Final = name
        self.bit: Final = 1 << place
        """Stands for the process in a set that is a bit mask."""
        self.instance: Instance | None = None
        """None while the process is down."""
        self.boots = 0
        self.disk = Disk()
        self.timers: Final[dict[str, tuple[int, int]]] = {}
        """The time and the serial number of each running timer."""
        self.expiries: Final[list[tuple[tuple[int, int], str]]] = []
        """A heap of those pairs with the timers' names. It keeps timers that no longer run."""
        self.loopback: Final[deque[Message]] = deque()
        """An honest node's messages to itself, which are never lost or late."""
        self.links: Final[dict[str, deque[Message]]] = {}
        """With ordered links: by honest peer, the messages under way on each open connection."""
        self.index = 0
        self.round = 0
        """The latest position that the node has named. It labels messages that name no round."""
        self.last_state: dict[str, Any] = {}
        """The node's attributes when it last crashed, if the kernel keeps a journal."""
        self.uncopyable = ""
        """The attribute that first kept a trial from copying the node."""

    @property
    def first_timer(self) -> str:
        """The name of the running timer that is due first; empty if none runs."""
        while self.expiries:
            due, name = self.expiries[0]
            if self.timers.get(name) == due:
                return name
            heappop(self.expiries)
        return ""

    def take_first_timer(self) -> tuple[str, int]:
        """Stop the running timer that is due first, and return its name and time."""
        name = self.first_timer
        self.count_expiry(name)
        return name, self.timers.pop(name)[0]
