"""The JSON lines that chainsim exchanges with a user's consensus protocol in a child process.

chainsim writes ``Hello``, and the process answers with a ``Greeting``. After that, each *event*
that chainsim writes is answered by one list of *effects*, such as sends and timers. One process
runs all nodes, and an *instance* is one node from its boot to its crash.

The nodes agree on the order of *tokens*, strings that stand for batches of client requests. A
*sweep* is a search for failures under random faults, and a run's *digest* is the hash of its trace.

The docstrings of the classes below address the protocol's author as "you", because
docs/reference/pipe-protocol.md is generated from them.
"""

from typing import Annotated, Any, Final, Literal

import msgspec
from msgspec import Meta, Raw

from consensus.claims import RULES, SCOPES
from consensus.types import FaultBound

VERSION: Final = 1
MAX_LINE_BYTES: Final = 1 << 23
MAX_CLAIM_BYTES: Final = 4096
MAX_KIND: Final = 40
MAX_NOTE: Final = 1000

Count = Annotated[int, Meta(ge=0, lt=1 << 53)]
"""An integer that JavaScript represents exactly."""
Index = Annotated[int, Meta(ge=1, lt=1 << 53)]
Micros = Annotated[int, Meta(ge=0, lt=10**15)]
Name = Annotated[str, Meta(max_length=256)]
Kind = Annotated[str, Meta(max_length=MAX_KIND, pattern=r"^[A-Za-z0-9_./+-]*$")]
Path = Annotated[tuple[str | Count, ...], Meta(min_length=1)]


class Line(msgspec.Struct, frozen=True, tag_field="type", forbid_unknown_fields=True):
    """Base class of events and effects."""


class Hello(Line, frozen=True, tag="hello"):
    """The first line; answer with the version and the traits of your protocol."""

    version: int


class Greeting(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """The answer to hello."""

    version: int
    """The version of the protocol: 1."""
    fault_model: Literal["crash", "byzantine"]
    """``crash``: a majority is a quorum, and a client accepts the first reply. ``byzantine``: a
    quorum is more than (n + f) / 2 of n validators, and sweeps also draw Byzantine validators."""
    links: Literal["ordered", "datagram"]
    """``datagram``: messages may be lost, repeated and reordered. ``ordered``: each connection
    keeps the order, like TCP, and loses messages only when it is reset."""
    features: tuple[Literal["leader", "reset", "mempool", "diskless"], ...] = ()
    """``leader``: you report leaders with the ``leader`` effect. ``reset``: you handle the event
    ``reset``, so runs can share one process. ``diskless``: sweeps leave crashed nodes down.
    ``mempool``: your nodes forward tokens and keep them until they are decided."""
    progress_us: Micros = 0
    """The longest time to decide a request once a quorum is connected, elections included. By
    default it is derived from the scenario's time-outs."""
    signers: tuple[Name | Count, ...] = ("signer",)
    """The keys, or list indexes, that hold signers anywhere in ``data``. The default is
    ``["signer"]``; with ``[]``, no false certificates are built."""
    ranges: dict[Kind, tuple[int, int]] = {}
    """``[minimum, maximum]`` for each name of a mutable integer."""
    resilience: str = ""
    """The number of validators that tolerates f faults, such as ``"5f+1"``."""

    def __post_init__(self) -> None:
        FaultBound.parse(self.fault_model, self.resilience)
        for name, (low, high) in self.ranges.items():
            if low > high:
                raise ValueError(f'the range of "{name}" is empty; write [{high}, {low}]')


class Reset(Line, frozen=True, tag="reset"):
    """A new run begins: forget everything, and answer ``[]``."""


class Event(Line, frozen=True):
    """Base class of the events for one node instance."""

    instance: int
    now_us: int


class Boot(Event, frozen=True, tag="boot"):
    """A new instance starts.

    ``peers`` lists all validators, this one included, in the same order everywhere. ``seed`` has 32
    bits. ``timeout_us`` is the scenario's ``consensus.view_change_timeout``: a suitable first
    election time-out. Let later time-outs grow, since faults can lengthen round trips. ``decided``
    is the last index in the node's ledger. ``disk`` lists the surviving records, oldest first.
    """

    id: str
    peers: tuple[str, ...]
    seed: int
    timeout_us: int
    decided: int
    disk: tuple[Raw, ...]


class Receive(Event, frozen=True, tag="receive"):
    """A message arrives. Its sender is authenticated, and the network has not altered it."""

    sender: str = msgspec.field(name="from")
    data: Raw


class Timer(Event, frozen=True, tag="timer"):
    """A timer expires."""

    name: str


class Submit(Event, frozen=True, tag="submit"):
    """A token is offered for ordering: propose it, forward it or drop it."""

    token: str


class Synced(Event, frozen=True, tag="synced"):
    """The writes before that ``sync`` are durable; syncs finish in order."""

    id: int


class Link(Event, frozen=True, tag="link"):
    """On ordered links: the connection was reset (``false``) or established (``true``)."""

    peer: str
    up: bool


class Stop(Event, frozen=True, tag="stop"):
    """The instance crashed: free it, and answer ``[]``."""


class Send(Line, frozen=True, tag="send"):
    """Send any JSON value to a peer or to yourself.

    ``kind`` names the message's type, in up to 40 letters, digits and ``_./+-``. A fault's ``type``
    selects one kind as ``packet:KIND``, or all as ``packet``. ``term`` and ``index`` let faults
    target a round; reports call these labels ``view`` and ``sequence``. List the message's
    ``tokens`` to add their requests to its simulated size. ``mutable`` names the fields that a
    Byzantine sender may alter, each with its path in ``data`` (a list of keys and indexes).
    """

    to: Name
    data: Raw
    term: Count | None = None
    index: Count = 0
    tokens: tuple[Name, ...] = ()
    kind: Kind | None = None
    mutable: dict[Kind, Path] | None = None


class SetTimer(Line, frozen=True, tag="timer"):
    """Start a timer that fires once; it replaces one of the same name."""

    name: Name
    after_us: Micros


class Cancel(Line, frozen=True, tag="cancel"):
    """Stop a timer."""

    name: Name


class Write(Line, frozen=True, tag="write"):
    """Append any JSON value to the disk as one record."""

    data: Raw


class Replace(Line, frozen=True, tag="replace"):
    """Replace all records atomically."""

    records: tuple[Raw, ...]


class Sync(Line, frozen=True, tag="sync"):
    """Make all earlier writes durable; ``synced`` follows after the disk's delay."""

    id: Count = 0


class Decide(Line, frozen=True, tag="decide"):
    """This log position is final; without a token it is a no-op.

    ``digest`` is any string of up to 256 characters that identifies your block or entry, such as
    its hash or term. ``parent`` is the digest of the block that it builds on.
    """

    index: Index
    token: Name | None = None
    digest: Name | None = None
    parent: Name | None = None


class Snapshot(Line, frozen=True, tag="snapshot"):
    """The node has adopted a snapshot of all positions up to ``index``; chainsim copies these
    decisions from the nodes that made them.
    """

    index: Count


class Leader(Line, frozen=True, tag="leader"):
    """Report whom the node considers leader in this term; omit ``id`` if unknown."""

    term: Count
    id: Name | None = None


class Note(Line, frozen=True, tag="note"):
    """Write up to 1,000 characters into the trace and the timeline.

    Notes don't affect the run's digest.
    """

    text: Annotated[str, Meta(max_length=MAX_NOTE)]


class Claim(Line, frozen=True, tag="claim"):
    """State an invariant: how this value compares with the earlier ones of the key."""

    key: Name
    value: Raw
    rule: Annotated[Name, Meta(extra_json_schema={"enum": list(RULES)})] = "same"
    scope: Annotated[Name, Meta(extra_json_schema={"enum": list(SCOPES)})] = "node"
    by: tuple[Name, ...] | None = None


class Panic(Line, frozen=True, tag="panic"):
    """An assertion failed: fail the run."""

    text: str


NodeEvent = Boot | Receive | Timer | Submit | Synced | Link | Stop
AnyEvent = Hello | Reset | NodeEvent
Effect = (
    Send
    | SetTimer
    | Cancel
    | Write
    | Replace
    | Sync
    | Decide
    | Snapshot
    | Leader
    | Note
    | Claim
    | Panic
)

ENCODER: Final = msgspec.json.Encoder()
GREETING: Final = msgspec.json.Decoder(Greeting)
EFFECTS: Final = msgspec.json.Decoder(list[Effect])


def without_notes(answer: bytes) -> list[Effect]:
    """Decode a valid answer, and leave out its notes, which don't affect the run."""
    return [effect for effect in EFFECTS.decode(answer) if not isinstance(effect, Note)]


def json_schema() -> dict[str, Any]:
    """The JSON Schema of all lines. Its definitions ``input`` and ``output`` are the two sides."""
    (events, greeting, effects), parts = msgspec.json.schema_components(
        (AnyEvent, Greeting, list[Effect])
    )
    return {
        "$schema": "https://json-schema.org/draft/2020-12/schema",
        "title": f"chainsim external protocol, version {VERSION}",
        "anyOf": [{"$ref": "#/$defs/input"}, {"$ref": "#/$defs/output"}],
        "$defs": {"input": events, "output": {"anyOf": [greeting, effects]}, **parts},
    }
