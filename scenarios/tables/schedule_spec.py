"""The ``[schedule]`` table: a run of the consensus protocol alone, spelt out event by event.

The search for protocol bugs saves a failing run in this form. There is no ledger: a *token* stands
for a batch of requests. A Byzantine validator can forge a message (a *lie*), or run a second copy
of itself with the same key (a *twin*).
"""

from typing import Annotated, Literal

import msgspec

from scenarios.tables.table import Count, Name, Positive, Table
from scenarios.values.units import Duration

Label = Annotated[int, msgspec.Meta(ge=0, lt=1 << 53)]
Operation = Literal[
    "new-token",
    "next",
    "previous",
    "far",
    "min",
    "max",
    "shorter",
    "repeated",
    "empty",
    "own-repeated",
    "own-alone",
    "own-added",
    "own-first",
    "below-quorum",
    "reversed",
]
"""The ways to derive a forged value of a message's field from the true one."""


class MessageName(Table, frozen=True, kw_only=True, rename={"from_": "from"}):
    """Refers to a message that a node has sent earlier in the run."""

    from_: str
    """The sender."""
    type: str = ""
    """The message's kind, such as the name of its class."""
    index: Label = 0
    """The log position with which it is labelled."""
    round: Label = 0
    """The round with which it is labelled, or else the sender's round."""
    number: Positive = 1
    """Selects one of several such messages to the same receiver; the last if there are fewer."""
    lie: bool = False
    """Whether it is the result of a ``lie`` step."""


class Change(Table, frozen=True, kw_only=True):
    """Gives one mutable field of a message a false value."""

    field: str
    """The name of the mutable field."""
    like: MessageName | None = None
    """A message that the liar has sent or received, whose field of that name has the value."""
    to: Operation | None = None
    """Derives the value from the field's own."""

    def __post_init__(self) -> None:
        if (self.like is None) == (self.to is None):
            raise ValueError("expected either `like` or `to`")


class BaseStep(Table, frozen=True, kw_only=True, tag_field="kind"):
    """The fields that all steps have."""

    node: str
    """The validator at which the step happens; ``n1'`` is the twin of a Byzantine ``n1``."""
    at: Duration | None = None
    """The earliest time of the step. Left out: only timers advance the clock."""


class HandledStep(BaseStep, frozen=True, kw_only=True):
    """A step that runs a handler of the node."""

    crash_after: Count | None = None
    """The number of actions after which the node crashes. It stays down until a ``restart``."""


class Deliver(HandledStep, frozen=True, kw_only=True, tag="deliver"):
    """The node receives a message. On an ordered link, it first receives the earlier ones."""

    message: MessageName
    """The message."""


class Timer(HandledStep, frozen=True, kw_only=True, tag="timer"):
    """A timer of the node expires, after those of its timers that are due earlier."""

    name: str
    """The timer's name."""


class Submit(HandledStep, frozen=True, kw_only=True, tag="submit"):
    """The node gets a token."""

    token: Positive
    """The token's number. Only a protocol with a mempool can get the same token again."""


class Reboot(HandledStep, frozen=True, kw_only=True, tag="restart"):
    """The node crashes, unless it is down, and boots from its disk. A twin is down at first."""

    torn: Count = 0
    """The number of writes that survive although they were not durable yet."""
    amnesia: bool = False
    """Whether the node, which must be Byzantine, boots with an empty disk."""


class SlowDisk(BaseStep, frozen=True, kw_only=True, tag="slow-disk"):
    """From now on, the node's syncs finish only in a ``sync`` step, instead of at once."""


class Sync(HandledStep, frozen=True, kw_only=True, tag="sync"):
    """The node's oldest unfinished sync finishes."""


class Reset(BaseStep, frozen=True, kw_only=True, tag="reset"):
    """An ordered link loses its undelivered messages, and both ends connect again."""

    peer: str
    """The other end of the link."""


class Lie(BaseStep, frozen=True, kw_only=True, tag="lie"):
    """A Byzantine node makes a false copy of a message, for any receiver."""

    message: MessageName
    """The true message, which the node has sent. With ``content``, it may have received it."""
    changes: tuple[Change, ...] = ()
    """The changes, in their order."""
    content: str | None = None
    """The whole false message as JSON, in the place of ``changes``."""

    def __post_init__(self) -> None:
        if self.changes and self.content is not None:
            raise ValueError("expected either `changes` or `content`")


Step = Deliver | Timer | Submit | Reboot | SlowDisk | Sync | Reset | Lie


class Schedule(Table, frozen=True, kw_only=True):
    """A run of the protocol alone, without ledger or clients. No message arrives, and no timer
    expires, unless a step says so. After the steps, the network is healthy."""

    byzantine: tuple[Name, ...] = ()
    """The Byzantine validators."""
    steps: tuple[Step, ...] = ()
    """The steps, in their order. An impossible one is skipped."""
