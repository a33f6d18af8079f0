"""The entries of the kernel's journal, from which a run's trace and description are derived.

The *kernel* runs a user's consensus protocol alone, without a ledger or clients, one *step* (such
as a delivery) at a time. A *token* is a string that stands for a batch of requests, and a *lie* is
a Byzantine node's forged message.
"""

from __future__ import annotations

from typing import Any, NamedTuple

from chainsim.users_protocols.external import wire
from chainsim.users_protocols.protocol_run.disk import Write
from chainsim.users_protocols.protocol_run.messages import Message
from chainsim.users_protocols.protocol_run.process import Process


class Booted(NamedTuple):
    """The node has started, for the first time or after a crash."""

    boot: wire.Boot


class Synced(NamedTuple):
    """The node's oldest sync has finished."""

    id: int


class Received(NamedTuple):
    """A message has arrived."""

    message: Message


class Expired(NamedTuple):
    """A timer has expired."""

    timer: str
    is_alone: bool
    """Whether its step has let no other timer expire."""


class Offered(NamedTuple):
    """The node has got a token."""

    token: str


class LinkChanged(NamedTuple):
    """An ordered link has opened or closed."""

    peer: str
    up: bool


class LinkReset(NamedTuple):
    """A step has reset an ordered link."""

    peer: str


class Crashed(NamedTuple):
    """The process died in the middle of a step."""


class Restarted(NamedTuple):
    """The node has booted again."""

    lost_writes: list[Write]
    lost_decisions: int
    amnesia: bool
    before: dict[str, Any]
    after: dict[str, Any]
    """The node's attributes before the crash, and after the boot."""


class Altered(NamedTuple):
    """One field of a lie."""

    field: str
    true: Any
    false: Any
    origin: Message | str
    """The message that the value came from, or the name of the operation that made it."""


class Lied(NamedTuple):
    """A Byzantine node has made a false message."""

    true: Message
    false: Message
    fields: list[Altered]


Handled = Booted | Synced | Received | Expired | Offered | LinkChanged
"""An event that the node handles. The node's next actions are its answer."""
Event = Handled | LinkReset | Crashed | Restarted | Lied
Entry = tuple[Process, Event | Message | wire.Effect]
"""An event at a process, or one of its actions; a ``Message`` is one that it sends."""
