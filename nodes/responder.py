"""Builds a validator's replies to clients, and its proofs for light observers.

The validator offers each incoming message to the ``Responder`` before the consensus replica sees
it. A repeated request or a query for a proof is answered from the executed blocks, without
consensus. A *light observer* follows the chain only through such proofs. ``Compute`` effects charge
the simulated CPU for signatures. "Rule N" refers to consensus/pbft/README.md.
"""

from collections import OrderedDict
from collections.abc import Callable, Collection
from collections.abc import Sequence as Items
from itertools import islice
from typing import Any, Final

from consensus.common.answers import Answers
from consensus.crypto import Signer
from consensus.effects import Broadcast, Compute, Effect, Send
from consensus.limits import request_is_bounded
from consensus.messages import FetchProof, Message, Reply, Request, StateProof, rewritten, signed
from consensus.outcomes import Reason
from consensus.protocol import Environment, FullProtocol
from consensus.settings import UNCHANGED
from consensus.types import Digest, NodeId, Sequence
from nodes.block import Block
from nodes.chain_spec import padding
from nodes.entry import Customers
from nodes.ledger.execution import Ledger
from nodes.ledger.store.kinds import PARTY
from nodes.ledger.values.replies import PASSED
from nodes.proof_server import QUESTIONS, ProofServer

PROOFS_PER_PARTY: Final = 4
"""Maximum distinct signed FETCH-PROOFs answered per party and half status interval."""

Response = tuple[Reason, list[Effect]]
"""The outcome of a message, and the effects that answer it."""


class Responder:
    """Builds and signs one validator's responses to clients and observers.

    ``blocks(first, last)`` returns the validator's retained blocks in that range.
    """

    def __init__(
        self,
        environment: Environment,
        replica: FullProtocol,
        ledger: Ledger,
        blocks: Callable[[Sequence, Sequence], Items[Block]],
        customers: Customers,
        reply_payload_bytes: int = 0,
    ) -> None:
        self._customers: Final = customers
        self._padding: Final = padding(reply_payload_bytes)
        self._limits: Final = environment.parameters.limits
        self._id: Final = environment.id
        self._chain: Final = environment.chain
        self._verify: Final = environment.verifier.verify
        self._reject: Final = environment.reject
        self._replica: Final = replica
        self._before_replying: Final = getattr(replica, "before_replying", lambda reply: reply)
        self._ledger: Final = ledger
        keys = (environment.signer, environment.next_signer, *environment.later_signers)
        self.signers: Final = tuple(signer for signer in keys if signer is not None)
        half_interval_us = environment.parameters.status_interval_us // 2
        self.proofs: Final = ProofServer(
            self._id, self._chain, environment.observers, half_interval_us, blocks, self._limits
        )
        self._proven: Final = Answers(half_interval_us)
        """Rate limiter for signed FETCH-PROOFs."""
        self._replies: Final[OrderedDict[Digest, Reply]] = OrderedDict()
        """Recent replies by the digest of their request, oldest first."""
        self._announced = UNCHANGED
        self._told = 0
        """The number of clients to which the settings ``_announced`` have been sent."""
        self.table: Final[dict[type[Message], Callable[[Any, int], Response | None]]] = {
            Request: self._answer_again,
            FetchProof: self._prove_committees,
            **dict.fromkeys(QUESTIONS, self._answer_with_proof),
        }
        """Handlers of (message, local time) by type; a None result defers to the replica."""

    def _answer_again(self, request: Request, _now_us: int) -> Response | None:
        """Resend the cached reply to an executed request, or ``PASSED`` if the request is too old
        for the cache (rule 30). Return None for a new request.

        The request must be signed (rule 32), but any key is accepted. That is because a client that
        lost the reply to its own key rotation retransmits under the old key. A recent reply is
        resent without verifying or signing, so that retransmissions take no CPU time from new
        requests.
        """
        result = self._ledger.cached_reply(request.sender, request.number)
        if result is None:
            if not self._ledger.has_passed(request.sender, request.number):
                return None
            result = PASSED
        if request.chain != self._chain:
            return Reason.WRONG_CHAIN, []
        if not request_is_bounded(request):
            return Reason.MALFORMED, []
        if not self._customers.answers(request.sender):
            return Reason.ALREADY_EXECUTED, []
        earlier_reply = self._replies.get(request.digest)
        if (
            earlier_reply
            and earlier_reply.result == result
            and earlier_reply.epoch == self._replica.committee.epoch
        ):
            reply = self._apply_reply_hook(earlier_reply)
            return Reason.ALREADY_EXECUTED, [Send(request.sender, reply)]
        payload = request.signing_bytes
        if not self._verify(request.public_key, payload, request.signature):
            self._reject("bad-signature")
            return Reason.FORGED_REQUEST, [Compute(verifications=1)]
        cost = Compute(signatures=1, verifications=1)
        return Reason.ALREADY_EXECUTED, [*self.replies((request,), (result,)), cost]

    def _prove_committees(self, question: FetchProof, now_us: int) -> Response:
        """Answer a party's or observer's FETCH-PROOF with the chain of committees (rule 29)."""
        party = self._ledger.get(PARTY, question.sender)
        if question.chain != self._chain:
            return Reason.WRONG_CHAIN, []
        to, verifications = question.reply_to, 1
        # An unsigned query must name a configured observer, and the answer goes only to that
        # observer, whatever ``reply_to`` says.
        if not question.signature:
            if not self.proofs.may_ask(question, now_us):
                return Reason.UNANSWERED, []
            to, verifications = question.sender, 0
        elif party is None:
            return Reason.UNANSWERED, []
        elif not self._verify(party.public_key, question.signing_bytes, question.signature):
            return Reason.BAD_SIGNATURE, [Compute(verifications=1)]
        query_key = (question.epoch, to)
        limit = PROOFS_PER_PARTY
        if question.signature and not self._proven.allow(question.sender, query_key, now_us, limit):
            return Reason.RATE_LIMITED, [Compute(verifications=verifications)]
        states = self._replica.states_since(question.epoch)
        if not states:
            return Reason.UNANSWERED, [
                Compute(verifications=verifications)
            ] if verifications else []
        if not question.signature:
            self.proofs.leases.grant(to, states[-1].sequence, now_us)
        proof = StateProof(self._chain, self._replica.committee.epoch, self._id, states)
        cost = Compute(signatures=1, verifications=verifications)
        reason = Reason.ACCEPTED if question.signature else Reason.UNVERIFIED
        return reason, [Send(to, self.signed(proof)), cost]

    def announce_settings(self, clients: Collection[NodeId]) -> list[Effect]:
        """Prove changed settings to those ``clients`` that have not been told, because an idle
        client gets no reply to learn from. New clients must come last in ``clients``."""
        committee = self._replica.committee
        settings = committee.settings.configured
        if settings != self._announced:
            self._announced, self._told = settings, 0
        if settings == UNCHANGED or self._told == len(clients):
            return []
        # The proof needs no trust, so f+1 senders are enough: one of them is correct.
        if self._id not in committee.ids[-committee.weak_quorum :]:
            return []
        # A client may have slept through earlier epochs, and must verify each in turn.
        states = self._replica.states_since(max(0, committee.epoch - self._limits.epochs_per_proof))
        if not states:
            return []
        untold, self._told = tuple(islice(clients, self._told, None)), len(clients)
        proof = StateProof(self._chain, committee.epoch, self._id, states)
        return [Broadcast(untold, self.signed(proof)), Compute(signatures=1)]

    def _answer_with_proof(self, question: Message, now_us: int) -> Response:
        """Answer a light observer's query with a signed proof (rule 29)."""
        answer = self.proofs.answer(question, self._replica.committee.epoch, now_us)
        if answer is None:
            return Reason.UNANSWERED, []
        return Reason.UNVERIFIED, [
            Send(question.sender, self.signed(answer)),
            Compute(signatures=1),
        ]

    def replies(self, requests: Items[Request], results: Items[bytes | None]) -> list[Effect]:
        """A REPLY to the client of each request that has a result, if this node answers it."""
        epoch, view, member_signer = self._replica.committee.epoch, self._replica.view, self._signer
        customers = self._customers
        replies: list[Effect] = []
        for request, result in zip(requests, results, strict=True):
            if result is not None and customers.answers(request.sender):
                to, number = request.sender, request.number
                signer = member_signer
                # A non-voting node signs its replies to the clients that send through it.
                if signer is None and to in customers.served:
                    signer = self.signers[-1]
                reply = Reply(
                    self._chain, epoch, self._id, view, to, number, result, b"", self._padding
                )
                if signer is not None:
                    reply.sign_in_place(signer.sign)
                    self._replies[request.digest] = reply
                replies.append(Send(to, self._apply_reply_hook(reply)))
        while len(self._replies) > self._limits.replies_kept:
            self._replies.popitem(last=False)
        return replies

    def _apply_reply_hook(self, reply: Reply) -> Reply:
        """Pass a reply through the replica's optional hook ``before_replying``, and sign it again
        if the hook changed it."""
        changed = rewritten(reply, self._before_replying, "before_replying")
        if changed is reply or not reply.signature:
            return changed
        return signed(changed, self._signer or self.signers[-1])

    def signed[M: Message](self, message: M) -> M:
        """Sign ``message`` with this validator's current key; a non-member leaves it unsigned."""
        signer = self._signer
        return message if signer is None else signed(message, signer)

    @property
    def _signer(self) -> Signer | None:
        """The key under which this node is in the current committee; None for a non-member."""
        committee = self._replica.committee
        for signer in self.signers:
            if committee.holds(self._id, signer.public_key):
                return signer
        return None
