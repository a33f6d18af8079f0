"""Builds certificates and justifications from valid messages of other heights, rounds or epochs.

This is the attack ``replay-proofs``. It tests that a validator checks every vote inside a proof,
and not only that the signatures are real. A *slot* is a message's (epoch, view, sequence).

A forgery is sent instead of the real message, not beside it. Otherwise a receiver that wrongly
accepts the forgery would behave just as if it had accepted the real one, and the bug stay hidden.
"""

from collections.abc import Iterator
from typing import Any, Final

from msgspec.structs import replace

from consensus.checkpoint_state import CheckpointState
from consensus.effects import Broadcast, Effect
from consensus.messages import (
    Batch,
    CertifiedBatch,
    CertifiedState,
    Checkpoint,
    Message,
    StateProof,
)
from consensus.types import NodeId
from nodes.block import Block
from nodes.byzantine.attacker import Attacker
from nodes.byzantine.base import Rewriter, put_bounded, sent
from nodes.byzantine.forging.embedded import Archive, lists_in, with_list
from nodes.byzantine.forging.one_change import changed, protocol_corruptions
from nodes.byzantine.sampling import Drawn, Sampling
from nodes.effects import BlockExecuted

MAX_REMEMBERED: Final = 256
"""Maximum number of own messages whose replacement is remembered."""
WAYS: Final = (
    "all",
    "all",
    "one",
    "moved",
    "later",
    "later",
    "repeated",
    "alone",
    "impersonated",
    "field",
    "field",
)
"""Ways to falsify a message, with their relative frequencies; see ``ReplayProofs._forged``."""
COPIES: Final = 3
"""Number of different forgeries that are made of one real message."""
SLOT: Final = ("epoch", "view", "sequence")
CLAIM: Final = frozenset({"prepared_view", "prepared_digest", "batch", "prepares"})
"""The fields with which a round change claims and proves a prepared block."""


class ReplayProofs(Rewriter):
    """Falsifies the messages embedded in certificates and justifications.

    With probability ``chance``, forgeries replace a proposal, view change, decision or state proof,
    in all its retransmissions too. After each block, the attacker also claims unasked
    that the same batch was decided or prepared at the next height, and that a later state is
    stable.
    """

    NAME = "replay-proofs"
    DEED = "forged the proofs inside messages"
    OPTIONS = ("chance",)
    SAMPLING = Sampling(Drawn.IN_ADDITION)
    STOPPED_BY = (2, 5, 10, 13, 17, 27)  # the numbered PBFT rules that defend against it

    def __init__(self, attacker: Attacker) -> None:
        super().__init__(attacker)
        protocol = attacker.protocol
        self._archive: Final = Archive()
        """The messages seen so far, as material for forgeries."""
        self._replaced: Final[dict[tuple[Any, ...], list[Message]]] = {}
        """Real message -> what is sent instead, so that retransmissions get the same forgeries."""
        self._kinds: Final[tuple[type[Message], ...]] = (
            protocol.proposal,
            *protocol.changes,
            CertifiedBatch,
            StateProof,
        )
        self._changes: Final[dict[str, list[str]]] = {}
        """The single-field corruptions of each message type."""
        for change in protocol_corruptions(protocol):
            self._changes.setdefault(change.partition(".")[0], []).append(change)

    def hear(self, message: Message) -> None:
        self._archive.add(message)

    def outbound(self, now_us: int, effects: list[Effect]) -> list[Effect]:
        attacker = self.attacker
        for message in sent(effects):
            self._archive.add(message)
        done = super().outbound(now_us, effects)
        for effect in effects:
            is_new = isinstance(effect, BlockExecuted) and not effect.replayed
            if is_new and attacker.peers and attacker.id in attacker.committee:
                claims = self._claims(effect.block)  # type: ignore[attr-defined]
                done += (Broadcast(attacker.peers, claim) for claim in claims)
        return done

    def rewrite(self, to: NodeId, message: Message) -> list[Message]:
        attacker = self.attacker
        if message.sender != attacker.id or not isinstance(message, self._kinds):
            return [message]
        key = (message.TYPE, message.epoch, message.slot(), message.digest_bytes)
        if key not in self._replaced:
            acts = attacker.draws.chance(attacker.options.chance_ppm)
            forged = self._forgeries(message) if acts else [message]
            put_bounded(self._replaced, key, forged, MAX_REMEMBERED)
        return self._replaced[key]

    def _forgeries(self, message: Message) -> list[Message]:
        made = (self._forged(message, self.attacker.draws.pick(WAYS)) for _ in range(COPIES))
        return [forged for forged in made if forged != message] or [message]

    def _forged(self, message: Message, way: str) -> Message:
        """Falsify a list of messages, such as a certificate's votes, inside ``message``.

        - ``all``, ``one``: replace all items, or the last, by real ones from another slot.
        - ``moved``: insert the attacker's own item, for a neighbouring slot.
        - ``impersonated``: keep the items, but sign them all with the attacker's key.
        - ``repeated``, ``alone``: use only the attacker's item, many times or once.
        - ``later``: keep the lists, but claim a later view for the message.
        - ``field``, and any way that doesn't apply: alter one field of the message instead.
        """
        attacker, lists = self.attacker, list(lists_in(message))
        if way == "later" and lists and "view" in message.__struct_fields__:
            return self._in_a_later_view(message)
        if lists and way not in ("field", "later"):
            path, items = attacker.draws.pick(lists)
            others = self._replacement(items, way)
            if others:
                forged: Message = with_list(message, path, others)
                return attacker.sign(forged)
        # Of two random changes, prefer the one to the less deeply nested field.
        changes = [attacker.draws.pick(self._changes[message.TYPE]) for _ in range(2)]
        change = min(changes, key=lambda name: name.count("."))
        other = self._archive.nearest((message,), attacker.draws)
        donor = other[0] if other else None
        return changed(message, change, attacker, donor, donor) or message

    def _in_a_later_view(self, message: Message) -> Message:
        """Raise the views in ``message``; a proposal gets the attacker's next view as leader."""
        attacker = self.attacker
        step = attacker.committee.n if isinstance(message, attacker.protocol.proposal) else 1
        views = {name: getattr(message, name, None) for name in ("view", "prepared_view")}
        return attacker.sign(message, **{k: v + step for k, v in views.items() if v is not None})

    def _replacement(self, items: tuple[Message, ...], way: str) -> tuple[Message, ...]:
        """The list that ``way`` puts in place of ``items``; empty if the archive has none."""
        attacker = self.attacker
        if way == "all":
            return self._archive.nearest(items, attacker.draws)
        if way == "one":
            old = self._archive.nearest(items[-1:], attacker.draws)
            return (*items[:-1], *old) if old else ()
        if way == "impersonated":
            return tuple(attacker.sign(item) for item in items)
        own = attacker.sign(items[0], sender=attacker.id)
        if way == "moved":
            name = attacker.draws.pick([n for n in SLOT if n in own.__struct_fields__])
            others = tuple(item for item in items if item.sender != attacker.id)
            moved = attacker.sign(own, **{name: getattr(own, name) + attacker.draws.pick((-1, 1))})
            return (*others[: len(items) - 1], moved)
        return (own,) * (len(items) if way == "repeated" else 1)

    # -- unsolicited claims --------------------------------------------------------------

    def _claims(self, block: Block) -> Iterator[Message]:
        """Yield false claims about later heights, built from a block that was just executed."""
        attacker, height = self.attacker, block.header.height
        head = (attacker.chain, attacker.committee.epoch, attacker.id)
        real = attacker.sign(CertifiedBatch(*head, height, block.batch, block.certificate))
        yield attacker.sign(real, sequence=height + 1)
        yield from self._forgeries(real)
        claims = [self._decided_again(real), self._stable(block), *self._next_round(block)]
        for claim in map(attacker.sign, claims):
            for way in dict.fromkeys(("all", attacker.draws.pick(WAYS))):
                yield self._forged(claim, way)
        for _, items in lists_in(attacker.draws.pick(claims)):  # the forged votes on their own
            yield from (item for item in items if item.sender != attacker.id)

    def _quorum(self, message: Message) -> tuple[Any, ...]:
        """Copies of ``message`` in the names of a quorum, all signed with the attacker's key."""
        attacker = self.attacker
        names = (attacker.id, *attacker.peers)[: attacker.committee.quorum]
        return tuple(attacker.sign(message, sender=name) for name in names)

    def _decided_again(self, real: CertifiedBatch) -> Message:
        """Claim that the batch of ``real`` was also decided at the next height."""
        sequence = real.sequence + 1
        certificate = replace(real.certificate, sequence=sequence)
        for path, votes in lists_in(certificate):
            moved = self._quorum(replace(votes[0], sequence=sequence))
            certificate = with_list(certificate, path, moved)
        return replace(real, sequence=sequence, certificate=certificate)

    def _stable(self, block: Block) -> Message:
        """Claim that a checkpoint after ``block`` is stable, with a forged quorum."""
        attacker, committee = self.attacker, self.attacker.committee
        head = (attacker.chain, committee.epoch, attacker.id)
        interval = attacker.parameters.checkpoint_interval
        ahead = attacker.draws.pick((0, 2 * attacker.parameters.window))
        sequence = ((block.header.height + ahead) // interval + 1) * interval
        roots = (block.header.hash, block.reply_root)
        state = CheckpointState(sequence, *roots, committee.epoch, committee.members, None)
        proof = self._quorum(Checkpoint(*head, sequence, state.digest))
        return StateProof(*head, (CertifiedState(state, proof),))

    def _next_round(self, block: Block) -> Iterator[Message]:
        """For QBFT-like protocols, forge a round change that claims the last batch as prepared at
        the next height, and proposals that are premature or out of turn."""
        attacker, protocol = self.attacker, self.attacker.protocol
        proposal: Any = protocol.proposal
        change: Any = protocol.changes[0] if protocol.changes else Message
        if "changes" not in proposal.__struct_fields__ or CLAIM - set(change.__struct_fields__):
            return
        committee, height, batch = attacker.committee, block.header.height + 1, block.batch
        head = (attacker.chain, committee.epoch, attacker.id)
        yield change(
            *head,
            view=1,
            sequence=height,
            prepared_view=0,
            prepared_digest=batch.digest,
            batch=batch,
            prepares=self._quorum(protocol.votes[0](*head, 0, height, batch.digest)),
        )
        empty = Batch(0, (), attacker.id)
        for view in range(committee.n + 1):
            leads = protocol.leader_of(committee, view, batch.proposer) == attacker.id
            # In round 0, propose only if another validator leads; in later ones, only as the
            # leader.
            if leads == bool(view):
                changes = self._quorum(change(*head, view=view, sequence=height)) if view else ()
                yield proposal(*head, view, height, empty.digest, batch=empty, changes=changes)
