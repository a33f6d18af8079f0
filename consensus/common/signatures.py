"""Signs a replica's messages, and checks the signatures and proofs of its peers.

The *committee* is the validator set of one *epoch*. Each signature that is made or checked is
counted, so that the simulator can charge its CPU time. Rule numbers are those of
``consensus/pbft/README.md``.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable
from typing import TYPE_CHECKING, Final

from msgspec.structs import force_setattr

from consensus.accountability.sign_guard import SignGuard
from consensus.certificates import (
    Accepts,
    Authentic,
    commit_certificate_flaw,
    final_flaw,
    signed_by_member,
    stable_proof_flaw,
)
from consensus.common.states import StateFlags
from consensus.messages import (
    Certificate,
    Checkpoint,
    Message,
    Vote,
    rewritten,
)
from consensus.outcomes import Reason
from consensus.replica_state.configurations import Configurations
from consensus.types import Committee, NodeId, Sequence

if TYPE_CHECKING:
    from consensus.protocol import Environment


_VERIFIED: Final = "verified under"
"""The key in a proof's ``__dict__`` under which ``verify_once`` notes that the proof is valid."""


class Signatures(StateFlags):
    """The part of ``Core`` that holds the keys."""

    committee: Committee
    before_signing: Callable[[Message], Message]
    """A hook with which a user's protocol can change a message before it is signed."""
    counts_vote: Authentic
    """A hook that decides whether a peer's vote counts; by default, if it is ``authentic``."""
    accepts_certificate: Accepts
    """A hook that can overrule the built-in verdict on a certificate's votes."""

    def __init__(self, environment: Environment, guard: SignGuard) -> None:
        super().__init__()
        self.id: Final = environment.id
        self.chain: Final = environment.chain
        self.configurations: Final = Configurations(
            environment.committee, environment.chain, environment.verifier
        )
        known = (environment.signer, environment.next_signer, *environment.later_signers)
        self._own_keys = tuple(signer for signer in known if signer is not None)
        self._verify: Final = environment.verifier.verify
        self.reject: Final = environment.reject
        self.guard: Final = guard
        self._signatures = 0
        self._verifications = 0
        self._last_forgery: Message | None = None
        """The last message whose signature ``authentic`` found invalid."""

    def _select_keys(self, committee: Committee) -> None:
        """Note the members' keys, and select this replica's own among them, if it has one."""
        self._keys = {member.id: member.public_key for member in committee.members}
        self.others: tuple[NodeId, ...] = committee.others(self.id)
        self.position = -1
        """Position in the order of primaries; -1 if this replica has no vote (rule 29)."""
        for signer in self._own_keys:
            if committee.holds(self.id, signer.public_key):
                self._signer = signer
                self.position = committee.position(self.id)
        self.votes = self.position >= 0

    def erase_keys(self, past: Iterable[Committee]) -> None:
        """Erase the keys that this replica used in ``past`` epochs and has retired (rule 29).

        Keys that were never used stay, even older ones, because the changes that introduce them may
        execute in any order.
        """
        used_keys = [old.public_key(self.id) for old in past if self.id in old]
        self._own_keys = tuple(
            key
            for key in self._own_keys
            if key.public_key not in used_keys or self.committee.holds(self.id, key.public_key)
        )

    @property
    def origin(self) -> tuple[bytes, int, NodeId]:
        """The (chain id, epoch, own id) with which each message of this replica begins."""
        return self.chain, self.committee.epoch, self.id

    def sign[M: Message](self, message: M) -> M | None:
        """Sign the newly built ``message`` in place; return None if this replica must not sign it.

        The sign guard forbids contradictions (rule 24). A replica that fetches a state signs no
        votes (rule 22). A non-member signs nothing, and sends its queries unsigned (rule 29).
        """
        if not self.may.sign and message.TYPE in self.guard.TYPES:
            return None
        if not self.votes:
            return message
        message = rewritten(message, self.before_signing)
        if not self.guard.allows(message):
            return None
        self._signatures += 1
        force_setattr(message, "signature", self._signer.sign(message.signing_bytes))
        return message

    def authentic(self, message: Message) -> bool:
        """Whether a committee member's message carries its valid signature, in this epoch."""
        key = self._keys.get(message.sender)
        # Chain and epoch are signed too, so a vote can't be replayed on another chain, or to a
        # later committee.
        if key is None or message.epoch != self.committee.epoch or message.chain != self.chain:
            return False
        self._verifications += 1
        signature = message.signature  # type: ignore[attr-defined]
        if self._verify(key, message.signing_bytes, signature):
            return True
        self._last_forgery = message
        if signature:  # an honest member that has lost its key sends unsigned messages
            self.reject("bad-signature")
        return False

    def may_keep(self, message: Message) -> bool:
        """Whether a message that came early is worth buffering."""
        return self.counts_vote(message) if isinstance(message, Vote) else self.authentic(message)

    def why_uncounted(self, message: Message) -> Reason:
        """The reason why ``counts_vote`` or ``may_keep`` has just turned ``message`` down."""
        return Reason.BAD_SIGNATURE if message is self._last_forgery else Reason.UNCOUNTED_VOTE

    def carries_signature(self, message: Message) -> bool:
        """Whether a member's signature is valid. Unlike ``authentic``, this leaves it to the caller
        to check the chain and epoch, and to count the CPU work."""
        key = self._keys[message.sender]
        return self._verify(key, message.signing_bytes, message.signature)  # type: ignore[attr-defined]

    def verify(self, public_key: bytes, payload: bytes, signature: bytes) -> bool:
        """Whether the signature is valid; the check is counted as CPU work."""
        self._verifications += 1
        if self._verify(public_key, payload, signature):
            return True
        self.reject("bad-signature")
        return False

    def authentic_of(self, committee: Committee) -> Authentic:
        """Return a function that checks a message's signature against ``committee``'s keys."""
        if committee is self.committee:
            return self.authentic

        def authentic(message: Message) -> bool:
            self._verifications += 1
            return signed_by_member(self.chain, committee, self._verify, message)

        return authentic

    def signature_flaw(self, message: Message, committee: Committee) -> Reason | None:
        """The reason why ``message`` is not from a member of ``committee``; None if it is."""
        if self.authentic_of(committee)(message):
            return None
        return Reason.BAD_SIGNATURE if message.sender in committee else Reason.NOT_A_MEMBER

    def verify_once(
        self, proof: object, committee: Committee, check: Callable[[], Reason | None]
    ) -> Reason | None:
        """Return ``check()``, the flaw that ``committee`` finds in the immutable ``proof``, if any.

        Simulated receivers share one message object, so only the first has to run the check. The
        others are charged the same CPU work. Callers must always pass the same check for a given
        proof. The check must not call a hook such as ``counts_vote``, because a hook may answer
        differently at each replica.
        """
        if getattr(self.authentic, "__func__", None) is not _SHIPPED_AUTHENTIC:
            return check()  # A user's protocol that replaces ``authentic`` must see each signature.
        # The earlier result is reused only under equal premises. ``Committee.__eq__`` compares only
        # epochs and members, so the quorum and the leaders are listed separately.
        rules = committee, committee.quorum, committee.leaders, committee.leader_rule
        premises = self.chain, self._verify, rules
        known_premises, verifications = proof.__dict__.get(_VERIFIED, (None, 0))
        if known_premises == premises:
            self._verifications += verifications
            return None
        before = self._verifications
        if flaw := check():
            return flaw  # A failure is not cached, because each receiver reports a forgery itself.
        proof.__dict__[_VERIFIED] = premises, self._verifications - before
        return None

    def commits_flaw(self, certificate: Certificate) -> Reason | None:
        """Check that the committee of that sequence's epoch signed the certificate (rule 27)."""
        committee = self.configurations.at(certificate.sequence)
        flaw = commit_certificate_flaw(certificate, committee, self.authentic_of(committee))
        return final_flaw(self.accepts_certificate, "committed", certificate.votes, flaw)

    def stable_proof_flaw(self, proof: tuple[Checkpoint, ...], sequence: Sequence) -> Reason | None:
        """Check that a quorum of the committee at ``sequence`` signed the checkpoint ``proof``."""
        committee = self.configurations.at(sequence)
        return stable_proof_flaw(proof, sequence, None, committee, self.authentic_of(committee))

    def valid_stable_proof(self, proof: tuple[Checkpoint, ...], sequence: Sequence) -> bool:
        return self.stable_proof_flaw(proof, sequence) is None


_SHIPPED_AUTHENTIC: Final = Signatures.authentic
