"""The adversary model: what a Byzantine validator knows and can sign.

A Byzantine validator is an honest node whose input and output pass through a *behaviour* (an
attack). The behaviour gets an ``Attacker``, and has no other access to the simulation.

An attacker holds only its own keys and those of accomplices that the scenario names (``collude``),
so it cannot sign for other nodes. It knows the public chain id, parameters and committee. It has
its own random stream, so adding or removing it changes no other random choice.
"""

from collections.abc import Callable
from collections.abc import Sequence as Items
from typing import Any, Protocol

import msgspec

from consensus.crypto import Signer
from consensus.declaration import Declaration
from consensus.declaring.lookup import DEFAULT, declaration_of
from consensus.messages import Batch, Message, Proposal, Statement, signed
from consensus.protocol import Parameters
from consensus.types import Committee, NodeId, View


class Draws(Protocol):
    """Seeded random numbers for the decisions of one Byzantine node."""

    def below(self, limit: int) -> int:
        """Return a uniformly random integer from 0 to ``limit - 1``."""
        ...

    def chance(self, ppm: int) -> bool:
        """Return True with a probability of ``ppm`` parts per million."""
        ...

    def pick[T](self, items: Items[T]) -> T: ...


class Options(msgspec.Struct, frozen=True, kw_only=True):
    """A scenario's settings for a Byzantine behaviour; each behaviour uses a subset."""

    groups: tuple[tuple[NodeId, ...], ...] = ()
    """Groups of peers that receive different messages; default: two halves."""
    receivers: tuple[NodeId, ...] = ()
    """The targeted peers; default: all."""
    types: tuple[str, ...] = ()
    """The targeted message types; the default depends on the behaviour."""
    chance_ppm: int = 250_000
    """Probability that the behaviour acts at each opportunity, in parts per million."""
    view: View | None = None
    """The only view in which the behaviour acts; default: all."""
    field: str = "digest"
    """The message field to mutate."""
    step: int = 1
    """The amount added to a mutated numeric field."""
    clients: tuple[str, ...] = ()
    """The parties whose transactions are targeted."""
    transactions: tuple[str, ...] = ()
    """The targeted transaction types."""
    delay_us: int = 0
    """The delay or time offset to apply; 0 selects the behaviour's default."""
    changes: tuple[str, ...] = ()
    """The alterations to make, from ``Behaviour.CHANGES``; empty selects the default."""
    members: tuple[NodeId, ...] = ()
    """All validators that the same fault makes Byzantine, including this one."""


class Accessory(msgspec.Struct, frozen=True):
    """Another Byzantine validator of the attacker's coalition, whose keys the attacker may use."""

    id: NodeId
    keys: Callable[[], tuple[Signer, ...]]


class Attacker(msgspec.Struct, frozen=True, kw_only=True):
    """The keys, knowledge and options of a Byzantine behaviour; it has access to nothing else."""

    id: NodeId
    chain: bytes
    committee: Committee
    """The current committee, as known to the attacker's node."""
    signer: Signer
    """The attacker's key in the current committee."""
    draws: Draws
    options: Options = Options()
    parameters: Parameters = Parameters()
    """The public consensus parameters of the current epoch."""
    keys: Callable[[], tuple[Signer, ...]] | None = None
    """Returns all of the attacker's current keys, oldest first; None means only ``signer``."""
    protocol: Declaration = msgspec.field(default_factory=lambda: declaration_of(DEFAULT))
    """The declaration of the protocol in use."""
    proposer: NodeId = ""
    """The last block's original proposer, in protocols where it determines the next leader."""
    accessories: tuple[Accessory, ...] = ()
    """Accomplices whose keys the attacker holds; none unless the behaviour ``SHARES_KEYS``."""

    @property
    def peers(self) -> tuple[NodeId, ...]:
        """The other members of the committee."""
        return self.committee.others(self.id)

    def sign[M: Message](self, message: M, **changes: Any) -> M:
        """Apply ``changes`` to ``message`` and sign it, even if that is an equivocation."""
        if changes:
            message = msgspec.structs.replace(message, **changes)
        return signed(message, self.signer)

    def leader(self, view: View) -> NodeId:
        """The leader of ``view``, as known to the attacker's node."""
        return self.protocol.leader_of(self.committee, view, self.proposer)

    def next_turn(self, view: View) -> View | None:
        """The first view from ``view`` on that the attacker leads; None if it has no turn within
        one rotation. This ignores the last proposer, which is unknown for a distant view."""
        for later in range(view, view + self.committee.n):
            if self.protocol.turn_of(self.committee, later) == self.id:
                return later
        return None

    def votes_for(self, statement: Statement) -> list[Message]:
        """Sign one vote of each phase for the slot and digest of ``statement``."""
        head = (self.chain, statement.epoch, self.id)
        subject = (statement.view, statement.sequence, statement.digest)
        return [self.sign(kind(*head, *subject)) for kind in self.protocol.votes]

    def proposal_and_votes(self, honest: Proposal, batch: Batch) -> list[Message]:
        """Sign the proposal ``honest`` with ``batch``, and the whole coalition's votes for it."""
        messages: list[Message] = [self.sign(honest, digest=batch.digest, batch=batch)]
        implied_vote = self.protocol.votes[0] if self.protocol.proposal_votes else None
        for kind in self.protocol.votes:
            for member in self.options.members:
                if kind is implied_vote and member == self.id:
                    continue  # the leader's proposal counts as its PREPARE
                head = (self.chain, honest.epoch, member)
                vote = kind(*head, honest.view, honest.sequence, batch.digest)
                messages.append(self.sign_for(vote))
        return messages

    def opened(self, view: View, view_changes: Items[Message]) -> Any:
        """Build and sign the new-view message for ``view`` from view-change messages."""
        opens = self.protocol.opens
        assert opens is not None, "only of protocols that have such a message"
        return opens((self.chain, view_changes[0].epoch, self.id), view, view_changes, self.sign)

    def for_committee(self, committee: Committee) -> Attacker:
        """A copy of this attacker for another committee, with its key and settings there."""
        keys = (self.signer,) if self.keys is None else self.keys()
        signer = _key_in(committee, self.id, keys) or keys[-1]
        current = committee.settings.over(self.parameters)
        return msgspec.structs.replace(self, committee=committee, signer=signer, parameters=current)

    def sign_for[M: Message](self, message: M) -> M:
        """Sign ``message`` with its sender's key. Raises ``KeyError`` unless the sender is the
        attacker or a member of its coalition."""
        if message.sender == self.id:
            return self.sign(message)
        keys_by_member = {accessory.id: accessory.keys for accessory in self.accessories}
        keys = keys_by_member[message.sender]()
        return signed(message, _key_in(self.committee, message.sender, keys) or keys[-1])

    def halves(self) -> tuple[tuple[NodeId, ...], tuple[NodeId, ...]]:
        """Two groups of peers to send conflicting messages to: as configured, or else halves."""
        if len(self.options.groups) >= 2:
            return self.options.groups[0], self.options.groups[1]
        middle = len(self.peers) // 2
        return self.peers[:middle], self.peers[middle:]


def _key_in(committee: Committee, id_: NodeId, keys: tuple[Signer, ...]) -> Signer | None:
    return next((key for key in keys if committee.holds(id_, key.public_key)), None)
