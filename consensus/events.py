"""Events: the inputs that a host (the simulator or a real process) passes to a node's ``handle``.

A node reads no clock, socket or file, so all that it learns arrives as an event, with the local
time in microseconds. That is why a run can be repeated exactly. The node answers with ``effects``.

A validator has two layers: the *replica* orders batches by consensus, and the code around it
executes them on the ledger. That code reports back with the events ``Installed`` and ``Executed``.
"""

from typing import Any

import msgspec

from consensus.checkpoint_state import CheckpointState
from consensus.effects import TimerKey
from consensus.messages import CertifiedState, Message
from consensus.types import NodeId, Sequence, View


class Event(msgspec.Struct, frozen=True):
    """Base class of a node's inputs; ``now_us`` is the time on the node's own clock."""

    now_us: int


class Boot(Event, frozen=True):
    """The node starts, with the vote log records and blocks from its disk, oldest first.

    For a replica, ``base`` is the stable checkpoint after which ``blocks`` begin (None: genesis).
    ``epochs`` has the last checkpoint of each earlier epoch (a period with one validator set).
    """

    log: tuple[Any, ...] = ()
    blocks: tuple[Any, ...] = ()
    base: CertifiedState | None = None
    epochs: tuple[CertifiedState, ...] = ()


class Receive(Event, frozen=True):
    """A message arrived. ``message.sender`` is a claim until its signature is verified."""

    message: Message


class TimerFired(Event, frozen=True):
    """The timer ``key`` expired. There is no event for a deadline that was cancelled or
    replaced."""

    key: TimerKey
    forced: str = ""
    """If a fault made the timer expire early, the name by which it chose the timer. A replica that
    keeps deadlines of its own should then act as if that deadline had passed."""


class LinkChanged(Event, frozen=True):
    """The connection to ``peer`` was established (``up``) or reset. Only TCP-like links, which
    deliver in order, report this."""

    peer: NodeId
    up: bool


class LeaveView(Event, frozen=True):
    """The host asks the replica to change to the later ``view`` without waiting for a time-out.

    That is always safe, since a timer may expire at any moment. Only a protocol that declares
    ``leaves_on_request`` gets this event.
    """

    view: View


class Submit(Event, frozen=True):
    """Asks a client to submit ``operation``, countersigned by the parties ``cosigners``.

    ``ticket`` numbers the caller's submissions consecutively from 1; 0 means unnumbered.
    ``via``, if set, is the only node to which the client sends this request.
    """

    operation: bytes
    cosigners: tuple[str, ...] = ()
    ticket: int = 0
    via: str = ""


class KeyLost(Event, frozen=True):
    """Tells a client that its party's key was replaced, so request ``number`` gets no answer."""

    number: int


class Installed(Event, frozen=True):
    """Tells a replica that its validator has installed the fetched state (answers ``Install``)."""

    certified: CertifiedState


class Executed(Event, frozen=True):
    """Tells a replica that its validator has executed a block (answers ``Deliver``).

    ``state`` describes the ledger after the block, in the form that a CHECKPOINT message signs.
    """

    state: CheckpointState

    @property
    def sequence(self) -> Sequence:
        return self.state.sequence
