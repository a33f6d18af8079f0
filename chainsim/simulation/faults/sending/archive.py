"""The messages that the nodes of a run have signed and sent, by names that no seed changes."""

from collections.abc import Iterator
from typing import Any, Final

import msgspec

from consensus.messages import Batch, Checkpoint, Message, Proposal
from consensus.types import Digest, Sequence


class Archive:
    """An index of a growing list of messages, and of the messages inside them.

    A *name* is text such as "prepare of r2, epoch 0, view 0, sequence 1". If a node signs several
    messages that fit it, the later ones are numbered.
    """

    def __init__(self, sent: list[Message]) -> None:
        self._sent: Final = sent
        self._count_read = 0
        self._by_name: Final[dict[str, Message]] = {}
        self._by_signature: Final[dict[bytes, tuple[str, Message]]] = {}
        self._by_sequence: Final[dict[tuple[str, Sequence], list[Message]]] = {}
        self._by_digest: Final[dict[Digest, Batch | Message]] = {}
        self._proposals: Final[dict[Batch, str]] = {}
        """Batch -> the name of its first proposal."""
        self._repetitions: Final[dict[str, int]] = {}

    def catch_up(self) -> None:
        """Index the messages that were sent since the last call."""
        for message in self._sent[self._count_read :]:
            self._add(message)
        self._count_read = len(self._sent)

    def named(self, name: str) -> Message | None:
        return self._by_name.get(name)

    def with_signature(self, signature: bytes) -> tuple[str, Message] | None:
        """The name of the message that has this signature, and that message."""
        return self._by_signature.get(signature)

    def at(self, kind: type[Message], sequence: Sequence) -> list[Any]:
        """The messages of a type for one sequence number, oldest first."""
        return self._by_sequence.get((kind.TYPE, sequence), [])

    def source_of(self, digest: Digest) -> Batch | Message | None:
        """The batch or message for which ``digest_of`` gives ``digest``."""
        return self._by_digest.get(digest)

    def proposal_of(self, batch: Batch) -> str | None:
        """The name of the first proposal of ``batch``."""
        return self._proposals.get(batch)

    def _add(self, message: Message) -> None:
        signature = getattr(message, "signature", b"")
        if signature in self._by_signature:
            return
        view, sequence = message.slot()
        name = f"{message.TYPE} of {message.sender}, epoch {message.epoch}"
        name += f", view {view}, sequence {sequence}"
        number = self._repetitions[name] = self._repetitions.get(name, 0) + 1
        if number > 1:
            name += f", number {number}"
        self._by_name[name] = message
        self._by_signature[signature] = name, message
        self._by_sequence.setdefault((message.TYPE, sequence), []).append(message)
        self._by_digest.setdefault(digest_of(message), message)
        if isinstance(message, Proposal) and message.batch is not None:
            self._by_digest.setdefault(message.batch.digest, message.batch)
            self._proposals.setdefault(message.batch, name)
        # Some messages travel only inside others, as the proposals of a NEW-VIEW do.
        for part in _parts(msgspec.structs.astuple(message)):
            self._add(part)


def digest_of(source: Batch | Message) -> Digest:
    """The digest by which other messages refer to a batch, a checkpoint's state or a message."""
    return source.digest if isinstance(source, Batch | Checkpoint) else source.digest_bytes


def _parts(values: tuple[object, ...]) -> Iterator[Message]:
    """Yield the outermost messages in nested tuples and structs."""
    for value in values:
        if isinstance(value, Message):
            yield value
        elif isinstance(value, msgspec.Struct):
            yield from _parts(msgspec.structs.astuple(value))
        elif isinstance(value, tuple):
            yield from _parts(value)
