"""An example protocol with its own message types: a fixed leader collects all votes.

    leader -- offer --> all -- assent --> leader -- settled --> all

The leader never changes, so two batches are never decided at one height; and once it is gone, or a
message is lost, nothing is decided any more.
"""

from typing import Any, ClassVar

import msgspec

from consensus.certificates import commit_certificate_is_valid
from consensus.declaration import Declaration
from consensus.effects import Broadcast, Deliver, Effect, Milestone, Send, SetTimer
from consensus.events import Boot, Event, Executed, Receive, TimerFired
from consensus.messages import (
    Batch,
    Certificate,
    Checkpoint,
    Message,
    Proposal,
    Request,
    Vote,
    signed,
)
from consensus.protocol import Environment


class Offer(Proposal, frozen=True, dict=True, tag="offer"):
    """The leader's proposal of a batch."""

    TYPE: ClassVar[str] = "offer"


class Assent(Vote, frozen=True, dict=True, tag="assent"):
    """A validator's vote for the batch that the leader proposed."""

    TYPE: ClassVar[str] = "assent"


class Assents(Certificate, frozen=True, dict=True):
    """The commit certificate: a quorum of votes for one batch."""

    assents: tuple[Assent, ...]

    @property
    def votes(self) -> tuple[Vote, ...]:
        return self.assents


class Settled(Message, frozen=True, dict=True, tag="settled"):
    """The leader's announcement of a decided batch, with its certificate."""

    TYPE: ClassVar[str] = "settled"

    certificate: Assents
    batch: Batch
    signature: bytes = b""

    def body(self) -> tuple[Any, ...]:
        return self.certificate.sequence, self.batch.digest

    def slot(self) -> tuple[int, int]:
        return 0, self.certificate.sequence


class Tuning(msgspec.Struct, frozen=True):
    """This protocol's settings, read from ``[consensus.tuning]`` of a scenario."""

    gather_us: int = 50_000
    """The time that the leader waits for more requests before it makes an offer."""


class OneLeader:
    """A replica of an example protocol in which a fixed leader proposes and collects all votes."""

    DECLARATION = Declaration(
        proposal=Offer,
        votes=(Assent,),
        changes=(),
        others=(Settled,),
        certificate=Assents,
        milestones={"assented": "it agreed to an offer"},
        tuning=Tuning,
    )

    def __init__(self, environment: Environment) -> None:
        self.env = environment
        self.committee = environment.committee
        self.view = self.executed = self.stable = 0
        self.active = True
        self.leads = environment.id == self.committee.primary(0)
        self.batching = False
        self.offer: Offer | None = None
        self.assents: dict[str, Assent] = {}
        self.agreed = 0
        self.settled: dict[int, Settled] = {}
        self.states: dict[tuple[int, bytes], set[str]] = {}

    def handle(self, event: Event) -> list[Effect]:
        """Process one event and return the effects for the host to perform."""
        match event:
            case Boot(blocks=blocks):
                self.executed = self.agreed = blocks[-1].sequence if blocks else 0
            case Receive(message=Request() as request):
                new = self._authentic(request) and self.env.pool.add(request)
                return self._start_batch() if new else []
            case Receive(message=message) if self._authentic(message):
                return self._receive(message)
            case TimerFired():
                return self._make_offer(event.now_us)
            case Executed(state=state):
                self.executed = state.sequence
                return [*self._sign_state(state.digest), *self._deliver(), *self._start_batch()]
        return []

    def _authentic(self, message: Any) -> bool:
        keys = {member.id: member.public_key for member in self.committee.members}
        key = message.public_key if isinstance(message, Request) else keys.get(message.sender, b"")
        return self.env.verifier.verify(key, message.signing_bytes, message.signature)

    def _receive(self, message: Message) -> list[Effect]:
        match message:
            case Offer() if self._may_offer(message.sender):
                return self._assent(message)
            case Assent():
                return self._count(message)
            case Settled(certificate=proof) if self._proven(proof, message.batch):
                self.settled[message.certificate.sequence] = message
                return self._deliver()
            case Checkpoint():
                return self._compare_states(message)
        return []

    def _may_offer(self, sender: str) -> bool:
        return sender == self.committee.primary(0)

    def _proven(self, proof: Assents, batch: Batch) -> bool:
        valid = commit_certificate_is_valid(proof, self.committee, self._authentic)
        return valid and proof.digest == batch.digest

    def _broadcast(self, message: Any) -> tuple[Any, Effect]:
        message = signed(message, self.env.signer)
        return message, Broadcast(self.committee.others(self.env.id), message)

    def _start_batch(self) -> list[Effect]:
        if not self.leads or self.batching or self.offer is not None or not len(self.env.pool):
            return []
        self.batching = True
        return [SetTimer(("offer",), self.env.tuning.gather_us)]

    def _make_offer(self, now_us: int) -> list[Effect]:
        self.batching = False
        requests = self.env.pool.select(self.env.parameters.block_max_txs)
        if self.offer is not None or not requests:
            return []
        batch = Batch(now_us, requests)
        place = (self.env.chain, 0, self.env.id, 0, self.executed + 1)
        self.offer, send = self._broadcast(Offer(*place, batch.digest, batch=batch))
        return [send, *self._assent(self.offer)]

    def _assent(self, offer: Offer) -> list[Effect]:
        if offer.sequence <= self.agreed:
            return []
        self.agreed = offer.sequence
        what = (0, offer.sequence, offer.digest)
        assent = signed(Assent(self.env.chain, 0, self.env.id, *what), self.env.signer)
        effects = self._count(assent) if self.leads else [Send(offer.sender, assent)]
        return [Milestone("assented", *what), *effects]

    def _count(self, assent: Assent) -> list[Effect]:
        offer = self.offer
        if offer is None or offer.batch is None or assent.digest != offer.digest:
            return []
        self.assents[assent.sender] = assent
        if len(self.assents) < self.committee.quorum:
            return []
        proof = Assents(0, 0, offer.sequence, offer.digest, tuple(self.assents.values()))
        self.offer, self.assents = None, {}
        settled, send = self._broadcast(Settled(self.env.chain, 0, self.env.id, proof, offer.batch))
        self.settled[offer.sequence] = settled
        return [send, *self._deliver()]

    def _deliver(self) -> list[Effect]:
        settled = self.settled.pop(self.executed + 1, None)
        if settled is None:
            return []
        proof, batch = settled.certificate, settled.batch
        self.env.pool.remove(batch.requests)
        decided = Milestone("committed", 0, proof.sequence, proof.digest)
        return [decided, Deliver(proof.sequence, 0, batch, proof)]

    def _sign_state(self, digest: bytes) -> list[Effect]:
        if self.executed % self.env.parameters.checkpoint_interval:
            return []
        mine, send = self._broadcast(
            Checkpoint(self.env.chain, 0, self.env.id, self.executed, digest)
        )
        return [send, *self._compare_states(mine)]

    def _compare_states(self, vote: Checkpoint) -> list[Effect]:
        alike = self.states.setdefault((vote.sequence, vote.digest), set())
        alike.add(vote.sender)
        if len(alike) < self.committee.quorum or vote.sequence <= self.stable:
            return []
        self.stable = vote.sequence
        return [Milestone("checkpoint-stable", 0, vote.sequence, vote.digest)]
