"""Stops a user's Python protocol that names its decisions by anything but ``Batch.digest``.

The checks compare the digests in votes and certificates with that of the executed batch. If the
protocol puts its own block hash there, they would report a safety violation. This guard raises a
clear error about the interface instead.
"""

from collections.abc import Iterator
from typing import Final

import msgspec

from chainsim.checks.context import CheckContext
from chainsim.support.exit_codes import Refused
from chainsim.trace.recorder import Recorder
from chainsim.trace.records import Executed, Reached, Sent
from consensus.messages import NULL_DIGEST, Batch
from consensus.types import Digest, NodeId, Sequence

MAX_MESSAGES: Final = 20_000
"""The guard gives up if more messages than this precede the first request's block."""


class ForeignDigest(Refused):
    """A protocol decided a digest that is no batch's."""


class DigestGuard:
    """Examines the blocks up to the first that has a request. A protocol that names that block
    correctly follows the interface, so any later mismatch is left to the checks."""

    def __init__(self, context: CheckContext) -> None:
        self._context: Final = context
        self._sent: Final[list[Sent]] = []
        self._committed: Final[dict[tuple[NodeId, Sequence], Digest]] = {}
        self._is_done = False

    def listen(self, recorder: Recorder) -> None:
        recorder.subscribe(Sent, self._on_sent, self._context.protocol.types)
        recorder.subscribe(Reached, self._on_committed, ("committed",))
        recorder.subscribe(Executed, self._on_executed)

    def _on_sent(self, record: Sent) -> None:
        if not self._is_done:
            self._sent.append(record)
            self._is_done = len(self._sent) > MAX_MESSAGES

    def _on_committed(self, record: Reached) -> None:
        if not self._is_done:
            self._committed[record.node, record.sequence] = record.digest

    def _on_executed(self, record: Executed) -> None:
        if self._is_done or record.block is None or record.node not in self._context.honest:
            return
        self._is_done = bool(record.block.batch.requests)
        expected, certificate = record.batch_digest, record.block.certificate
        named = {
            '"committed" milestone': self._committed.get((record.node, record.sequence), expected)
        }
        if self._context.protocol.shows_votes:
            named["certificate"] = certificate.digest
            named |= {f"vote from {vote.sender}": vote.digest for vote in certificate.votes}
        for part, digest in named.items():
            if digest != expected and self._is_invented_digest(digest):
                raise ForeignDigest(
                    f"the protocol misuses the interface: {record.node} delivered batch "
                    f"{expected.hex()[:8]} at height {record.sequence}, but its {part} names "
                    f"{digest.hex()[:8] or 'nothing'}, which is no batch's digest. Votes, "
                    "certificates and milestones must name Batch.digest; put a block hash of your "
                    "own into another field"
                )

    def _is_invented_digest(self, digest: Digest) -> bool:
        """Whether an honest node made the digest up. Deciding another batch's digest, or one that
        an attacker invented, is a real violation instead."""
        first_sender = None
        for sent in self._sent:
            for part in _nested_values(sent.message):
                if isinstance(part, Batch) and part.digest == digest:
                    return False
                if part == digest:
                    first_sender = first_sender or sent.node
        return digest != NULL_DIGEST and first_sender in (None, *self._context.honest)


def _nested_values(value: object) -> Iterator[object]:
    """A value and everything inside it."""
    yield value
    if isinstance(value, msgspec.Struct):
        value = msgspec.structs.astuple(value)
    elif isinstance(value, dict):
        value = tuple(value.items())
    if isinstance(value, tuple | list):
        for item in value:
            yield from _nested_values(item)
