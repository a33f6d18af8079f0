"""The types of the entries in the *journal*, the log of a run of a user's consensus protocol.

The *kernel* is the simulator that runs such a protocol alone, without a ledger or clients. It takes
one *step* at a time, such as delivering a message or firing a timer, and appends what happens to
the journal. The run's trace and its readable description are derived from these entries.
"""

from typing import Any, NamedTuple

from chainsim.users_protocols.external import wire
from chainsim.users_protocols.protocol_run.disk import Write
from chainsim.users_protocols.protocol_run.messages import Message
from chainsim.users_protocols.protocol_run.process import Process


class Booted(NamedTuple):
    """The node has started, for the first time or after a crash."""

    boot: wire.Boot


class SyncDone(NamedTuple):
    """The oldest of the node's pending disk syncs has finished."""

    id: int


class Received(NamedTuple):
    """A message has arrived."""

    message: Message


class Expired(NamedTuple):
    """A timer has expired."""

    timer: str
    is_alone: bool
    """Whether this was the only timer to expire in its step. A step that fires a timer first fires
    all of the node's timers that are due earlier."""


class Offered(NamedTuple):
    """The node was given a *token* to agree on: a string that stands for a batch of requests."""

    token: str


class LinkChanged(NamedTuple):
    """An ordered (TCP-like) link to ``peer`` has opened or closed."""

    peer: str
    up: bool


class LinkReset(NamedTuple):
    """A step has reset an ordered link."""

    peer: str


class Crashed(NamedTuple):
    """The process died in the middle of a step."""


class Restarted(NamedTuple):
    """The node has booted again after a crash, and may have lost what it had not synced."""

    lost_writes: list[Write]
    lost_decisions: int
    amnesia: bool
    before: dict[str, Any]
    after: dict[str, Any]
    """The node's attributes before the crash, and after the boot."""


class Altered(NamedTuple):
    """One field that a Byzantine node changed in a message, with its true and its false value."""

    field: str
    true: Any
    false: Any
    origin: Message | str
    """The message that the false value was copied from, or the operation that computed it."""


class Lied(NamedTuple):
    """A Byzantine node has forged the message ``false`` by altering ``fields`` of ``true``."""

    true: Message
    false: Message
    fields: list[Altered]


Handled = Booted | SyncDone | Received | Expired | Offered | LinkChanged
"""An event that the node handles. The node's next actions are its answer."""
Event = Handled | LinkReset | Crashed | Restarted | Lied
Entry = tuple[Process, Event | Message | wire.Effect]
"""An event at a process, or one of its actions; a ``Message`` is one that it sends."""
