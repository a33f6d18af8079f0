"""The state that the kernel keeps for one running copy of a validator.

The *kernel* is the small simulator that runs a user's consensus protocol without a ledger or
clients. It normally has one ``Process`` for each validator. A Byzantine validator may get a second
one, its *twin*, which has the same id and so can send conflicting messages.
"""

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
        """The process's bit, for sets of processes that are stored as bit masks."""
        self.instance: Instance | None = None
        """None while the process is down."""
        self.boots = 0
        self.disk = Disk()
        self.timers: Final[dict[str, tuple[int, int]]] = {}
        """Timer name -> (due time, serial number), for the running timers."""
        self.expiries: Final[list[tuple[tuple[int, int], str]]] = []
        """A heap of ((due time, serial number), name). Stale entries are removed lazily."""
        self.loopback: Final[deque[Message]] = deque()
        """An honest node's messages to itself, which are never lost or late."""
        self.links: Final[dict[str, deque[Message]]] = {}
        """If links keep their order: honest peer -> the messages in flight on that connection."""
        self.index = 0
        self.round = 0
        """The latest log index and round that the node has stated, for messages that state none."""
        self.last_state: dict[str, Any] = {}
        """The node's attributes at its last crash; kept only if the run is logged for a
        timeline."""
        self.uncopyable = ""
        """The name of an attribute that made it impossible to copy the node; empty if none did. The
        search makes such copies to try out events."""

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
