"""The JSON lines that an external protocol exchanges: one event in, one list of effects out."""

from __future__ import annotations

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
    """The first line that a child reads."""

    version: int


class Greeting(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """The answer to hello."""

    version: int
    fault_model: Literal["crash", "byzantine"]
    links: Literal["ordered", "datagram"]
    features: tuple[Literal["leader", "reset", "mempool", "diskless"], ...] = ()
    progress_us: Micros = 0
    signers: tuple[Name | Count, ...] = ("signer",)
    ranges: dict[Kind, tuple[int, int]] = {}
    resilience: str = ""

    def __post_init__(self) -> None:
        FaultBound.parse(self.fault_model, self.resilience)
        for name, (low, high) in self.ranges.items():
            if low > high:
                raise ValueError(f'the range of "{name}" is empty; write [{high}, {low}]')


class Reset(Line, frozen=True, tag="reset"):
    """A new run begins: forget all instances."""


class Event(Line, frozen=True):
    """Base class of the events for one node instance."""

    instance: int
    now_us: int


class Boot(Event, frozen=True, tag="boot"):
    """A node's process starts as a new instance."""

    id: str
    peers: tuple[str, ...]
    seed: int
    timeout_us: int
    decided: int
    disk: tuple[Raw, ...]


class Receive(Event, frozen=True, tag="receive"):
    """A message arrives from an authenticated sender."""

    sender: str = msgspec.field(name="from")
    data: Raw


class Timer(Event, frozen=True, tag="timer"):
    """A timer expires."""

    name: str


class Submit(Event, frozen=True, tag="submit"):
    """A token is offered for ordering."""

    token: str


class Synced(Event, frozen=True, tag="synced"):
    """The writes before a sync are durable."""

    id: int


class Link(Event, frozen=True, tag="link"):
    """The connection to a peer was established or reset."""

    peer: str
    up: bool


class Stop(Event, frozen=True, tag="stop"):
    """The instance crashed and gets no further event."""


class Send(Line, frozen=True, tag="send"):
    """Send a message at once, without waiting for any write."""

    to: Name
    data: Raw
    term: Count | None = None
    index: Count = 0
    tokens: tuple[Name, ...] = ()
    kind: Kind | None = None
    mutable: dict[Kind, Path] | None = None


class SetTimer(Line, frozen=True, tag="timer"):
    """Start or restart a timer."""

    name: Name
    after_us: Micros


class Cancel(Line, frozen=True, tag="cancel"):
    """Stop a timer."""

    name: Name


class Write(Line, frozen=True, tag="write"):
    """Append a record to the disk."""

    data: Raw


class Replace(Line, frozen=True, tag="replace"):
    """Replace all records of the disk atomically."""

    records: tuple[Raw, ...]


class Sync(Line, frozen=True, tag="sync"):
    """Make all earlier writes durable."""

    id: Count = 0


class Decide(Line, frozen=True, tag="decide"):
    """A log position is final; a null token is a no-op. The digests are the protocol's own."""

    index: Index
    token: Name | None = None
    digest: Name | None = None
    parent: Name | None = None


class Snapshot(Line, frozen=True, tag="snapshot"):
    """The node adopted a snapshot that covers all positions up to index."""

    index: Count


class Leader(Line, frozen=True, tag="leader"):
    """The node's leader in a term; a null id if it knows none."""

    term: Count
    id: Name | None = None


class Note(Line, frozen=True, tag="note"):
    """Write a text into the trace."""

    text: Annotated[str, Meta(max_length=MAX_NOTE)]


class Claim(Line, frozen=True, tag="claim"):
    """State an invariant: how this value compares with the earlier ones of the key."""

    key: Name
    value: Raw
    rule: Annotated[Name, Meta(extra_json_schema={"enum": list(RULES)})] = "same"
    scope: Annotated[Name, Meta(extra_json_schema={"enum": list(SCOPES)})] = "node"
    by: tuple[Name, ...] | None = None


class Panic(Line, frozen=True, tag="panic"):
    """An assertion of the protocol failed."""

    text: str


AnyEvent = Hello | Reset | Boot | Receive | Timer | Submit | Synced | Link | Stop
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
    """The effects of a valid answer that affect the run."""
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
