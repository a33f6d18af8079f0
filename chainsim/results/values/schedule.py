"""The part of a run's summary that only a run of the protocol alone has.

Such a run has no ledger and no clients. It follows a *schedule*: a list of steps such as
deliveries, time-outs and restarts. A *token* is a short string that stands for a batch of requests,
and a *lie* is a message that a Byzantine validator has forged. The *account* is a readable
narrative of the run, in which each ``Line`` tells of one action.
"""

from typing import Literal

import msgspec

Action = Literal[
    "token", "timer", "send", "late", "lie", "crash", "restart", "reset", "decide", "note"
]


class Arrival(msgspec.Struct, frozen=True):
    """A node, and the senders whose message it has received."""

    node: str
    senders: tuple[str, ...]


class FalseField(msgspec.Struct, frozen=True, kw_only=True):
    """One field of a forged message, with its ``true`` value and the ``false`` one sent."""

    name: str
    true: str
    false: str
    source: str = ""
    """The message that the value came from; empty if ``operation`` made it."""
    operation: str = ""
    """The change that made the false value; empty if it was copied, or took several changes."""


class Line(msgspec.Struct, frozen=True, kw_only=True, omit_defaults=True):
    """One line of the account of a run: the same action of one or several nodes."""

    action: Action
    nodes: tuple[str, ...]
    subject: str = ""
    """The message, token, timer, peer or note."""
    index: int = 0
    """The position in the log that a message or decision is about."""
    round: int | None = None
    """The round or view of a message."""
    timer: str = ""
    """The timer that made the nodes send."""
    arrivals: tuple[Arrival, ...] = ()
    missed: tuple[str, ...] = ()
    """The receivers that never got the message."""
    fields: tuple[FalseField, ...] = ()
    lost: tuple[str, ...] = ()
    """The writes, decisions and attributes that a restart has lost."""
    chain: tuple[str, ...] = ()
    """For a decision with a known parent: its block and that block's ancestors, oldest first."""
    tokens: tuple[str, ...] = ()
    """The token that each of the nodes gets."""
    model: str = ""
    """For a lie: the message of another validator that the liar has copied in its own name."""
    carried: tuple[str, ...] = ()
    """For a late arrival: the names of the blocks in the message."""
    blocks: tuple[str, ...] = ()
    """The content of each block that the line names, and that no line has shown so far."""


class UnknownName(msgspec.Struct, frozen=True):
    """A name in a step that the protocol has not used in the run."""

    of: Literal["message", "timer", "field"]
    name: str


class ScheduleRun(msgspec.Struct, frozen=True, kw_only=True):
    """The result of taking the steps of a scenario's ``[schedule]``."""

    steps: int
    skipped: int
    """The steps that were impossible."""
    first_skipped: int | None = None
    """The number of the first such step, counted from 1."""
    byzantine: tuple[str, ...]
    has_decided: bool
    """Whether the healthy network after the steps has decided a new index at every honest node."""
    account: tuple[Line, ...] = ()
    """The steps as a story, up to the violation if there is one."""
