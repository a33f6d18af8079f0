"""Converts replicas and messages to plain values (*labels*), to compare, rename and print them.

The model checker treats two states with equal labels as the same. A message's label is its content
without signatures, such as ("prepare", "r1", 0, 1, "A") for type, sender, view, sequence and batch.
A replica's label covers all its fields, except those that are constant or don't affect its
behaviour.
"""

from collections import deque
from collections.abc import Iterable, Mapping
from enum import Enum
from typing import Any, Final

import msgspec

from chainsim.support.exit_codes import Refused
from consensus.messages import (
    NULL_DIGEST,
    Batch,
    BatchReply,
    Certificate,
    Checkpoint,
    FetchBatch,
    Message,
    NewView,
    PreparedCertificate,
    Proposal,
    Request,
    ViewChange,
    Vote,
)
from consensus.protocol import Environment
from consensus.types import Committee

Label = tuple[Any, ...]


def is_vote(message: Message) -> bool:
    """Whether the message is a vote or checkpoint, which has an effect only in a quorum."""
    return isinstance(message, Vote | Checkpoint) and not isinstance(message, Proposal)


SKIPPED: Final = frozenset(
    {
        # Constant, or a reference to an object that is labelled separately.
        "core", "chain", "id", "parameters", "store", "observers", "configurations", "committee",
        "directory", "others", "position", "votes", "route", "cap", "pool", "__orig_class__",
        "is_candidate",
        # Left over from the last event.
        "out", "_signatures", "_verifications", "_delivery", "_kinds",
        # Kept only to report outcomes.
        "_last_forgery", "reported",
        # Evidence, statistics and rate limits.
        "_reported", "offered", "_peak", "_early_peak", "_answers", "_followers", "_forwarded",
        "reject", "received_us",
        # Keys.
        "_verify", "_own_keys", "_signer", "_keys", "_acceptable",
    }
)  # fmt: skip
"""The attributes of a replica and its parts that labels leave out."""


class Labels:
    """Converts messages and replica states to hashable values (labels), to compare and print."""

    def __init__(self, batches: Iterable[Batch], *, proofs: bool, votes: bool) -> None:
        """``proofs`` adds certificate signers to labels; ``votes`` adds votes short of a quorum."""
        self._proofs = proofs
        self._votes = votes
        self._digests: dict[bytes, Any] = {NULL_DIGEST: "null"}
        for name, batch in zip("ABCDEFGH", batches, strict=False):
            self._digests[batch.digest] = name

    def digest(self, digest: bytes) -> Any:
        """Return a readable stand-in for a digest, such as batch "A"; if unknown, a hex prefix."""
        return self._digests.get(digest) or digest.hex()[:16]

    def message(self, message: Message) -> Label:
        """Return a message's content, without signatures, as a tuple."""
        kind, sender = message.TYPE, message.sender
        match message:
            case Vote():
                where = (message.view, message.sequence, self.digest(message.digest))
                return (kind, sender, *where)
            case Checkpoint() | FetchBatch():
                return (kind, sender, message.sequence, self.digest(message.digest))
            case BatchReply():
                return (kind, sender, message.sequence, self.digest(message.batch.digest))
            case ViewChange():
                entries = tuple(self._certificate_label(entry) for entry in message.prepared)
                signers = frozenset(vote.sender for vote in message.checkpoints)
                label: Label = (kind, sender, message.view, message.stable, signers, entries)
            case NewView():
                named = frozenset((who, self.digest(d)) for who, d in message.view_changes)
                order = tuple((p.sequence, self.digest(p.digest)) for p in message.pre_prepares)
                label = (kind, sender, message.view, named, order)
            case _:
                return (kind, sender, *map(self.of, message.body()))
        # Other messages refer to this one by its digest, which depends on details that labels omit.
        self._digests.setdefault(message.digest_bytes, label)
        return label

    def _certificate_label(self, entry: PreparedCertificate) -> Label:
        signers = frozenset(v.sender for v in entry.prepares) if self._proofs else ()
        return (entry.view, entry.sequence, self.digest(entry.digest), signers)

    def replica(self, core: Any, pool: Any) -> Label:
        """Return all state that determines the replica's behaviour, as one hashable value."""
        fields = frozenset(
            (name, self.of(value)) for name, value in vars(core).items() if name not in SKIPPED
        )
        return (fields, self.of(pool))

    def added(self, attributes: Mapping[str, Any]) -> Any:
        """Label the attributes that a subclass adds to a replica. Raises ``Refused``."""
        try:
            return self.of(attributes)
        except TypeError, RecursionError:
            raise Refused(
                f"exhaust can't compare the replica's own attributes ({', '.join(attributes)}); "
                "keep only numbers, strings, messages and containers of them there"
            ) from None

    def of(self, value: Any) -> Any:
        """Convert any field value of a replica to a hashable label, recursively."""
        if value is None or isinstance(value, (int, float, str)):
            return value
        if isinstance(value, bytes):
            return self.digest(value)
        if isinstance(value, Enum):
            return value.value
        if isinstance(value, (tuple, list, deque)):
            return tuple(map(self.of, value))
        if isinstance(value, Mapping):
            return frozenset((self.of(key), self.of(item)) for key, item in value.items())
        if isinstance(value, (set, frozenset)):
            return frozenset(map(self.of, value))
        return self._object_label(value)

    def _object_label(self, value: Any) -> Any:
        match value:
            case Request():
                return ("request", value.sender, value.number)
            case Message():
                return self.message(value)
            case Batch():
                return self.digest(value.digest)
            case PreparedCertificate():
                return self._certificate_label(value)
            case Certificate():
                return (value.view, value.sequence, self.digest(value.digest))
            case Committee():
                return value.epoch
            case Environment():
                return None  # constant, apart from the pool
        # With a method ``decisive``, an object lists just those parts that affect behaviour.
        if hasattr(value, "decisive"):
            return tuple(self.of(item) for item in value.decisive(self._votes))
        if isinstance(value, msgspec.Struct):
            names: Iterable[str] = value.__struct_fields__
        elif hasattr(value, "__slots__"):
            names = value.__slots__
        else:
            names = vars(value)
        relevant = [name for name in names if name not in SKIPPED]
        return (type(value).__name__, *(self.of(getattr(value, name)) for name in sorted(relevant)))


def renamed(value: Any, names: Mapping[str, str]) -> Any:
    """Rename the replicas in the hashable form of a message or state, according to ``names``."""
    if isinstance(value, str):
        return names.get(value, value)
    if isinstance(value, tuple):
        return tuple([renamed(item, names) for item in value])
    if isinstance(value, frozenset):
        return frozenset([renamed(item, names) for item in value])
    return value


def words(label: Any) -> str:
    """Format the hashable form of a message or state as unambiguous text."""
    if isinstance(label, frozenset):
        return "{" + ", ".join(sorted(words(item) for item in label)) + "}"
    if isinstance(label, tuple):
        return "(" + ", ".join(words(item) for item in label) + ")"
    return str(label)


def description(label: Label) -> str:
    """Format a message label for a schedule file: ``PREPARE of r1: 0, 1, A``."""
    kind, sender, *rest = label
    return f"{str(kind).upper()} of {sender}: {', '.join(words(item) for item in rest)}"
