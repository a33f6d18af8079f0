"""Sends some peers slightly wrong messages in one round of the protocol.

After Winter et al., "Randomized Testing of Byzantine Fault Tolerant Algorithms" (ByzzFuzz, OOPSLA
2023): most bugs need few wrong messages, and these are close to right ones (small-scope mutations).
A round is a view and the message types of one phase in it. Nothing is random; the scenario gives
every value.
"""

from collections.abc import Callable
from typing import Final

from msgspec.structs import asdict, replace

from consensus.encoding import digest_of
from consensus.messages import Message, Proposal
from consensus.types import NodeId
from nodes.byzantine.base import Rewriter
from nodes.byzantine.behaviours.equivocate import another
from nodes.byzantine.sampling import Drawn, Sampling


class MutateRound(Rewriter):
    """Changes one field in messages of ``options.types`` that name ``options.view``, for
    ``options.receivers``, and signs them again in its own name."""

    NAME = "mutate-round"
    DEED = "sent altered messages"
    OPTIONS = ("receivers", "types", "view", "field", "step")
    SAMPLING = Sampling(Drawn.NEVER)  # the strategy byzzfuzz aims it at single rounds
    ALTERS_OR_DROPS = True
    STOPPED_BY = (2, 3, 13, 15)  # the numbered PBFT rules that defend against it

    def rewrite(self, to: NodeId, message: Message) -> list[Message]:
        options = self.attacker.options
        if options.receivers and to not in options.receivers:
            return [message]
        if options.types and message.TYPE not in options.types:
            return [message]
        if options.view is not None and message.slot()[0] != options.view:
            return [message]
        if message.sender != self.attacker.id:
            return [message]
        if options.field == DROPPED:
            return []
        mutated = MUTATIONS[options.field](message, options.field, options.step)
        return [message if mutated is None else self.attacker.sign(mutated)]


def _shift_number(message: Message, field: str, step: int) -> Message | None:
    """Add ``step`` to a numeric field, stopping at 0."""
    if field not in message.__struct_fields__ or getattr(message, field) is None:
        return None
    return replace(message, **{field: max(0, getattr(message, field) + step)})


def _replace_digest(message: Message, field: str, _step: int) -> Message | None:
    """Replace the digest of a vote or CHECKPOINT; ``_replace_batch`` handles proposals."""
    if field not in message.__struct_fields__ or isinstance(message, Proposal):
        return None
    return replace(message, **{field: digest_of("mutation", getattr(message, field))})


def _replace_batch(message: Message, _field: str, _step: int) -> Message | None:
    """Replace a proposal's batch by a different one with the same requests; None if empty."""
    if not isinstance(message, Proposal) or message.batch is None:
        return None
    if not message.batch.requests:
        return None
    batch = another(message.batch)
    return replace(message, digest=batch.digest, batch=batch)


def _drop_last_item(message: Message, field: str, _step: int) -> Message | None:
    """Drop the last item of a tuple field."""
    if field not in message.__struct_fields__ or not getattr(message, field):
        return None
    return replace(message, **{field: getattr(message, field)[:-1]})


def _repeat_first_signer(message: Message, _field: str, _step: int) -> Message | None:
    """Replace each embedded list of messages by copies of its first item."""
    repeated = {
        name: value[:1] * len(value)
        for name, value in asdict(message).items()
        if isinstance(value, tuple) and len(value) > 1 and isinstance(value[0], Message)
    }
    return replace(message, **repeated) if repeated else None


DROPPED: Final = "all"
"""The value of ``options.field`` that drops the entire message."""

MUTATIONS: Final[dict[str, Callable[[Message, str, int], Message | None]]] = {
    "view": _shift_number,
    "sequence": _shift_number,
    "stable": _shift_number,
    "digest": _replace_digest,
    "batch": _replace_batch,
    "checkpoints": _drop_last_item,
    "prepared": _drop_last_item,
    "view_changes": _drop_last_item,
    "pre_prepares": _drop_last_item,
    "prepared_view": _shift_number,
    "signers": _repeat_first_signer,
}
"""The mutation of each field: (message, field, step) -> new message, or None if inapplicable."""
MUTABLE: Final = (*MUTATIONS, DROPPED)
"""The valid values of ``options.field``."""
