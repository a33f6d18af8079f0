"""The basic actions (*primitives*) to which all faults reduce; the simulator carries them out.

For example, the fault ``isolate`` is two ``Cut`` actions, one for each direction. A class's
``IDLE`` is the explanation that a run's summary gives if the action had no effect.

Node names in primitives are selectors (``primary``, ``role:exchange``), resolved each time a fault
begins. Primitives on the same link, CPU, disk or clock combine regardless of their order in the
file; see ``docs/reference/faults-and-adversary.md``. Fields ending in ``_ppm`` are millionths.
"""

from typing import ClassVar, Literal

import msgspec

EVERYBODY = "*"
"""The selector for all nodes. A node has no link to itself."""
_COUNTS_ALL = "it counts the messages of all links, and no process sees them all"
BOTH_WAYS: tuple[str, ...] = ()
"""The ``targets`` of an action on all links of its ``sources``, in both directions."""


class Primitive(msgspec.Struct, frozen=True, kw_only=True):
    """Base of all primitives."""

    IDLE: ClassVar[str] = ""
    """The reason to report if the action had no effect; empty if the simulator derives it."""

    def simulated_only(self) -> str:
        """The reason why real processes can't carry out the action; empty if they can."""
        return ""


class OnNodes(Primitive, frozen=True, kw_only=True):
    """Base of primitives on the processes, disks or clocks of ``nodes``."""

    nodes: tuple[str, ...]


class OnLinks(Primitive, frozen=True, kw_only=True):
    """Base of primitives on links. If no message used the links at all, this class's ``IDLE`` is
    reported instead of the subclass's."""

    IDLE = "no message went over its links"


class Directed(OnLinks, frozen=True, kw_only=True):
    """Base of primitives on the links from ``sources`` to ``targets``."""

    sources: tuple[str, ...]
    targets: tuple[str, ...]


class Cut(Directed, frozen=True, kw_only=True):
    """Drops messages sent from ``sources`` to ``targets``; those in flight still arrive."""


class Partition(OnLinks, frozen=True, kw_only=True):
    """Drops messages between different ``groups``; ``bridge`` nodes reach all groups.

    Unlisted validators form one more group. An unlisted client joins its institution's validator,
    or else is unaffected. With ``one_way``, only messages from the first group are dropped.
    """

    groups: tuple[tuple[str, ...], ...]
    bridge: tuple[str, ...] = ()
    one_way: bool = False


class Gate(OnLinks, frozen=True, kw_only=True):
    """Stops messages as they arrive at the ``isolated`` validators and, some ``steps`` after the
    event ``cue``, at the others too. ``scenarios.faults.stage`` documents the fields."""

    IDLE = "no message arrived on a closed link"

    isolated: tuple[str, ...]
    direction: Literal["both", "in", "out"]
    cue: Literal["election", "decision"] | None
    count: int
    steps: int | None
    spared: tuple[str, ...]
    linger_us: int
    hold: bool
    requests: bool

    def simulated_only(self) -> str:
        return "it stops messages between two steps of their receiver"


class Link(Directed, frozen=True, kw_only=True):
    """Overrides properties of the links from ``sources`` to ``targets``; None keeps a property.

    ``latency_us`` is one-way and subject to the scenario's jitter. ``bandwidth_bps`` applies to
    each link, in addition to the limit of the sender's network card.
    """

    IDLE = "chance spared all messages"

    loss_ppm: int | None = None
    latency_us: int | None = None
    bandwidth_bps: int | None = None
    duplicate_ppm: int | None = None
    reorder_ppm: int | None = None


class Down(OnNodes, frozen=True, kw_only=True):
    """Stops the processes of ``nodes``; they boot from disk when the fault ends.

    ``mode`` says what the disk keeps:

    - ``durable``: the synced data, as after a power cut.
    - ``amnesia``: nothing.
    - ``rejoins``: nothing, and the node doesn't notice that at boot.
    - ``restart``: all written data, because the operating system survives. A node that another
      fault had stopped boots at once.
    """

    IDLE = "whom it hit was down already"

    mode: Literal["durable", "amnesia", "rejoins", "restart"] = "durable"


class Slow(OnNodes, frozen=True, kw_only=True):
    """CPU work that starts on ``nodes`` takes ``factor_ppm`` millionths of its usual time."""

    IDLE = "the CPU had nothing to do"

    factor_ppm: int


class Leave(OnNodes, frozen=True, kw_only=True):
    """Makes each running validator among ``nodes`` start a view change."""

    IDLE = "it hit no validator that could vote"

    def simulated_only(self) -> str:
        return "a real validator can't be told to leave its view"


class Expire(OnNodes, frozen=True, kw_only=True):
    """Makes the running timer with the name ``timer`` expire at each validator among ``nodes``."""

    IDLE = "no validator that it hit had that timer running"

    timer: str

    def simulated_only(self) -> str:
        return "the timers of a real validator can't be fired from outside"


class Miscalculate(OnNodes, frozen=True, kw_only=True):
    """Makes each validator among ``nodes`` err in the next block that moves money."""

    IDLE = "no validator that it hit went on to execute a block that moves money"

    def simulated_only(self) -> str:
        return "the program of a real validator has no switch for wrong results"


class Corrupt(Directed, frozen=True, kw_only=True):
    """Corrupts a random field in ``ppm`` per million messages from ``sources`` to ``targets``."""

    IDLE = "chance spared all messages"

    ppm: int


class Clog(Directed, frozen=True, kw_only=True):
    """Buffers messages from ``sources`` to ``targets`` until the fault ends."""


class Flap(Directed, frozen=True, kw_only=True):
    """Alternately cuts links for ``down_us`` and restores them for ``up_us``."""

    IDLE = "its links were up whenever a message went over them"

    down_us: int
    up_us: int


PICKED = 0
"""The value of ``Mangle.nth`` for a fault that selects its messages by a list of numbers,
``picks``.

That list is not a field of the primitive, whose encoding seeds the fault's random numbers. When a
test is saved, its choices of messages are written to ``picks``, which must not change those
numbers.
"""


class Mangle(Directed, frozen=True, kw_only=True):
    """Drops, delays, duplicates, replays or corrupts matching messages on the given links.

    The first five fields filter messages; one that is None or empty matches all. ``nth`` selects
    only the n-th match, and ``ppm`` a random share. Exactly one of the last five fields is set.
    """

    IDLE = "no message matched"

    types: tuple[str, ...]
    view: int | None
    sequence: int | None
    nth: int | None
    ppm: int
    drop: bool
    delay_us: int
    copies: int
    replay_us: int | None
    field: str | None

    def simulated_only(self) -> str:
        return "" if self.nth is None else _COUNTS_ALL


class Hold(Mangle, frozen=True, kw_only=True):
    """Holds each matching message until its receiver has sent one of ``until_types`` in a later
    view, or the fault ends. None of the actions of ``Mangle`` is set."""

    IDLE = "no message matched before its receiver had reached a later view"

    until_types: tuple[str, ...]

    def simulated_only(self) -> str:
        if not self.until_types:
            return "real nodes can't hold selected messages; use `delay` or `clog`"
        return "a sender doesn't see what the receiver sends to others"


class Freeze(OnNodes, frozen=True, kw_only=True):
    """Suspends the processes of ``nodes`` until the fault ends."""

    IDLE = "whom it hit was down or stood still already"


class SlowDisk(OnNodes, frozen=True, kw_only=True):
    """An fsync that starts on ``nodes`` takes ``factor_ppm`` millionths of its usual time."""

    IDLE = "no fsync that takes time began"

    factor_ppm: int


class LyingDisk(OnNodes, frozen=True, kw_only=True):
    """Makes the disks of ``nodes`` acknowledge fsyncs while keeping the writes in a volatile cache.
    The first fsync after the fault makes them durable."""

    IDLE = "no crash lost what it claimed to have written"

    def simulated_only(self) -> str:
        return "a real disk can't be made to lose synced writes"


class TornDisk(OnNodes, frozen=True, kw_only=True):
    """Makes a crash of ``nodes`` keep a random prefix of each file's unsynced bytes."""

    IDLE = "no crash came in the middle of a write"


class Rot(OnNodes, frozen=True, kw_only=True):
    """Flips one bit in each of ``records`` durable records on the disks of ``nodes``."""

    IDLE = "nobody read what it damaged"

    area: Literal["log", "blocks"]
    records: int


class NewKey(OnNodes, frozen=True, kw_only=True):
    """Restarts each of ``nodes`` with an additional signing key."""


class RecoverNext(Primitive, frozen=True, kw_only=True):
    """Reboots the next validator, in id order, with a new key."""

    IDLE = "nobody's turn could come"


class FullDisk(OnNodes, frozen=True, kw_only=True):
    """Makes the next write on ``nodes`` fail, stopping the process until the fault ends."""

    IDLE = "nothing was written"


class PowerCut(OnNodes, frozen=True, kw_only=True):
    """Crashes all ``nodes`` as soon as one reaches ``boundary``; synced data survives.

    ``written``: right after a write to the buffer. ``synced``: right after an fsync.
    """

    IDLE = "the power fails at a disk's next write or sync, and none came"

    boundary: Literal["written", "synced"]


class Step(OnNodes, frozen=True, kw_only=True):
    """Offsets the clocks of ``nodes`` by ``by_us``. If ``with_timers`` is set, a forward step also
    shortens pending timers."""

    IDLE = "nobody read the clock"

    by_us: int
    with_timers: bool


class Pace(OnNodes, frozen=True, kw_only=True):
    """Runs the clocks and timers of ``nodes`` at ``rate_ppm`` millionths of normal speed."""

    IDLE = "nobody read the clock"

    rate_ppm: int


class HostileClient(OnNodes, frozen=True, kw_only=True):
    """Makes the clients among ``nodes`` run an attack step now and every ``interval_us``."""

    IDLE = "it sent no message of the attack while the fault was active"

    attack: str
    interval_us: int
    receivers: tuple[str, ...]


class Intrude(Primitive, frozen=True, kw_only=True):
    """Sends the validators proposals and votes that are signed with no member's key."""

    IDLE = "no validator was there to receive its messages"

    impersonates: str | None

    def simulated_only(self) -> str:
        return "real nodes refuse a stranger's connection before it can send a message"


class Hand(OnNodes, frozen=True, kw_only=True):
    """Hands ``nodes`` the message whose recipe is ``message``, past the network."""

    message: str

    def simulated_only(self) -> str:
        return "real nodes take messages only from their peers' connections"


class Hostile(OnNodes, frozen=True, kw_only=True, omit_defaults=True):
    """Wraps the validators among ``nodes`` in a behaviour of ``nodes.byzantine``.

    A fault's random stream is keyed by its encoded primitives. A new field therefore needs a
    default, which is not encoded; otherwise every seed's Byzantine behaviour would change.
    """

    behaviour: str
    groups: tuple[tuple[str, ...], ...]
    receivers: tuple[str, ...]
    types: tuple[str, ...]
    chance_ppm: int
    clients: tuple[str, ...] = ()
    transactions: tuple[str, ...] = ()
    delay_us: int = 0
    changes: tuple[str, ...] = ()
    named: bool = False

    def simulated_only(self) -> str:
        return "a real node has only one address for each peer" if self.named else ""


class HostileInRound(Hostile, frozen=True, kw_only=True):
    """``Hostile`` with the options of ``mutate-round``; a subclass, so that these fields don't
    change the random streams of other behaviours."""

    view: int | None
    field: str
    step: int


class Priorities(OnLinks, frozen=True, kw_only=True):
    """Ranks ``nodes``, and delays each message by ``step_us`` times its receiver's rank (from 0).

    The messages to ``nodes`` are numbered from 1. The receiver of a message whose number is in
    ``changes`` drops to the last rank.
    """

    IDLE = "all messages went to the first in its order"

    nodes: tuple[str, ...]
    step_us: int
    changes: tuple[int, ...]

    def simulated_only(self) -> str:
        return _COUNTS_ALL
