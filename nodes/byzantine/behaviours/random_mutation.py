"""Random small changes to single messages: a fuzzer.

A Byzantine validator with this behaviour tests that its peers reject malformed messages. Chances
are in parts per million. ``Behaviour`` explains the class constants.
"""

from collections import deque
from collections.abc import Callable
from typing import Any

import msgspec

from consensus.encoding import digest_of
from consensus.messages import Checkpoint, Message, Statement, Vote
from consensus.types import NodeId
from nodes.byzantine.attacker import Attacker
from nodes.byzantine.base import Rewriter
from nodes.byzantine.sampling import SELDOM_TO_ALWAYS, Sampling

MAX_REMEMBERED = 64
"""Maximum number of received messages that are kept, to copy fields from."""
RECENT_VOTES = 8
"""Number of recent votes that are kept, to resend as another type of vote. Older ones can no longer
affect a quorum."""


class RandomMutation(Rewriter):
    """Applies a random mutation to a message for one peer, with probability ``chance``."""

    NAME = "random-mutation"
    DEED = "sent randomly altered messages"
    OPTIONS = ("chance",)
    SAMPLING = Sampling(weight=2, chances_ppm=SELDOM_TO_ALWAYS)
    STOPPED_BY = (2, 3, 29, 32)  # the numbered PBFT rules that defend against it

    def __init__(self, attacker: Attacker) -> None:
        super().__init__(attacker)
        self._kept: list[Message] = []
        self._votes: deque[Vote] = deque(maxlen=RECENT_VOTES)
        self._mutations: tuple[Callable[[Message], Message | None], ...] = (
            self._change_field,
            self._spoof_sender,
            self._retype,
            self._splice,
            self._other_epoch,
            self._junk_signature,
        )

    def hear(self, message: Message) -> None:
        if isinstance(message, Vote):
            self._votes.append(message)
        if len(self._kept) < MAX_REMEMBERED:
            self._kept.append(message)
        else:
            self._kept[self.attacker.draws.below(MAX_REMEMBERED)] = message

    def rewrite(self, to: NodeId, message: Message) -> list[Message]:
        draws = self.attacker.draws
        if not draws.chance(self.attacker.options.chance_ppm):
            return [message]
        mutated = draws.pick(self._mutations)(message)
        if mutated is None:
            return [message]
        return [mutated] if draws.chance(500_000) else [mutated, message]

    def _sign_or_not(self, message: Message) -> Message:
        """Randomly re-sign the message or leave its now invalid signature."""
        return self.attacker.sign(message) if self.attacker.draws.chance(700_000) else message

    def _change_field(self, message: Message) -> Message | None:
        """Shift one numeric field by up to two, or replace the digest."""
        draws = self.attacker.draws
        fields = ("view", "sequence", "stable", "executed", "digest")
        names = [name for name in fields if name in message.__struct_fields__]
        if not names:
            return None
        name = draws.pick(names)
        value: Any = getattr(message, name)
        if isinstance(value, int):
            value = max(0, value + draws.below(5) - 2)
        else:
            value = self._some_digest(value)
        return self._sign_or_not(msgspec.structs.replace(message, **{name: value}))

    def _some_digest(self, digest: bytes) -> bytes:
        """Pick a digest seen in an earlier message, or invent one."""
        known = [kept.digest for kept in self._kept if isinstance(kept, Statement | Checkpoint)]
        if known and self.attacker.draws.chance(500_000):
            return self.attacker.draws.pick(known)
        return digest_of("mutation", digest)

    def _spoof_sender(self, message: Message) -> Message | None:
        """Put a peer's name on the message; for half of the votes also change the digest."""
        others = self.attacker.peers
        name = self.attacker.draws.pick(others) if others else self.attacker.id
        changes: dict[str, Any] = {"sender": name}
        if isinstance(message, Vote) and self.attacker.draws.chance(500_000):
            changes["digest"] = self._some_digest(message.digest)
        return self._sign_or_not(msgspec.structs.replace(message, **changes))

    def _retype(self, message: Message) -> Message | None:
        """Change the type of a recently seen vote, keeping its signature."""
        votes = [*self._votes, *([message] if isinstance(message, Vote) else [])]
        if not votes:
            return None
        vote = self.attacker.draws.pick(votes)
        kinds = self.attacker.protocol.votes
        other = next((kind for kind in kinds if kind is not type(vote)), kinds[0])
        return other(
            vote.chain,
            vote.epoch,
            vote.sender,
            vote.view,
            vote.sequence,
            vote.digest,
            vote.signature,
        )

    def _splice(self, message: Message) -> Message | None:
        """Copy one field from another message of the same type."""
        donors = [kept for kept in self._kept if type(kept) is type(message)]
        if not donors:
            return None
        donor = self.attacker.draws.pick(donors)
        fields = msgspec.structs.asdict(message)
        set_fields = [field for field in fields if fields[field] is not msgspec.UNSET]
        name = self.attacker.draws.pick(set_fields)
        spliced = msgspec.structs.replace(message, **{name: getattr(donor, name)})
        return self._sign_or_not(spliced)

    def _other_epoch(self, message: Message) -> Message | None:
        return self._sign_or_not(msgspec.structs.replace(message, epoch=message.epoch + 1))

    def _junk_signature(self, message: Message) -> Message | None:
        """Forge a vote in a peer's name, with an invalid digest and signature."""
        others = self.attacker.peers
        if not isinstance(message, Vote) or not others:
            return None
        name = self.attacker.draws.pick(others)
        junk = digest_of("junk", message.digest)
        return msgspec.structs.replace(message, sender=name, digest=junk, signature=junk)
