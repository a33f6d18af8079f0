"""Mutants of quorums and of counting votes (rules 1 to 5, 7 and 32)."""

from collections import Counter
from collections.abc import Callable
from contextlib import AbstractContextManager
from functools import cached_property
from typing import Any

import consensus.types
from chainsim.simulation.patching import swapped
from consensus import certificates
from consensus.common.ballot import Ballot
from consensus.encoding import canonical
from consensus.messages import Commit, Prepare
from consensus.outcomes import Reason
from consensus.pbft.core import SignGuard
from consensus.pbft.normal_case import NormalCase
from consensus.pbft.slot import Phase
from consensus.replica_state.configurations import Configurations
from consensus.types import max_faulty
from tests.mutants.edits import as_flaw

Patch = AbstractContextManager[None]


def quorum_of_3f_plus_1() -> Patch:
    """Q = 2f+1: right at n = 3f+1 only."""
    return swapped((consensus.types, "quorum_size", lambda n, *_: 2 * max_faulty(n) + 1))


def quorum_2f() -> Patch:
    """Q = 2f: two quorums may have no honest member in common."""
    return swapped((consensus.types, "quorum_size", lambda n, *_: max(1, 2 * max_faulty(n))))


def counted_per_message() -> Patch:
    """Each arrival of a vote counts, so a repeated one counts again."""

    def take(self: Ballot[Any], vote: Any, core: Any) -> Reason:
        known = self.votes.get(core.committee.index(vote.sender))
        if known is None or known.digest != vote.digest or not core.authentic(vote):
            return original_take(self, vote, core)
        repeated(self)[vote.digest] += 1
        return Reason.ACCEPTED

    def matching(self: Ballot[Any], digest: bytes, count: int) -> Any:
        """Count repeats towards ``count``, but return only the distinct votes."""
        known = self.count(digest)
        if known + repeated(self)[digest] < count:
            return None
        return original_matching(self, digest, min(count, known))

    def decisive(self: Ballot[Any], votes: bool) -> tuple[Any, ...]:
        return (*original_decisive(self, votes), tuple(sorted(repeated(self).items())))

    def repeated(ballot: Ballot[Any]) -> Counter[bytes]:
        return vars(ballot).setdefault("repeated", Counter())

    original_take, original_matching = Ballot.take, Ballot.matching
    original_decisive = Ballot.decisive
    return swapped(
        (Ballot, "take", take), (Ballot, "matching", matching), (Ballot, "decisive", decisive)
    )


def second_proposal_overwrites() -> Patch:
    """The slot starts afresh with the second proposal, and the guard lets it vote for that."""

    def on_pre_prepare(self: NormalCase, message: object) -> None:
        slot = self.core.slots.get(message.sequence)  # type: ignore[attr-defined]
        if (
            slot is not None
            and slot.pre_prepare is not None
            and slot.pre_prepare.view == message.view  # type: ignore[attr-defined]
            and slot.pre_prepare.digest != message.digest  # type: ignore[attr-defined]
            and slot.phase is not Phase.COMMITTED
            and self.core.authentic(message)  # type: ignore[arg-type]
        ):
            slot.pre_prepare = None
            slot.phase = Phase.EMPTY
            slot.prepares.votes.pop(self.core.position, None)
            slot.commits.votes.pop(self.core.position, None)
        original(self, message)  # type: ignore[arg-type]

    original = NormalCase.on_pre_prepare
    return swapped(
        (NormalCase, "on_pre_prepare", on_pre_prepare), (SignGuard, "allows", lambda *_: True)
    )


def primary_prepares() -> Patch:
    """A PREPARE of the primary is one of the Q-1, in certificates too."""

    def on_prepare(self: NormalCase, message: Prepare) -> None:
        core = self.core
        if (
            core.active
            and message.view == core.view
            and message.sender == core.committee.primary(message.view)
        ):
            slot = core.slot(message.sequence)
            if slot is not None and slot.prepares.take(message, core) is Reason.ACCEPTED:
                self._check_prepared(slot)
            return
        original(self, message)

    def valid(certificate: object, committee: object, authentic: object) -> bool:
        votes = certificate.prepares  # type: ignore[attr-defined]
        senders = certificates.mask_of(committee, (p.sender for p in votes))  # type: ignore[arg-type]
        enough = committee.quorum - 1  # type: ignore[attr-defined]
        return (
            len(votes) == enough == senders.bit_count()
            and certificate.pre_prepare.sender  # type: ignore[attr-defined]
            == committee.primary(certificate.view)  # type: ignore[attr-defined]
            and all(authentic(vote) for vote in (*votes, certificate.pre_prepare))  # type: ignore[attr-defined,operator]
        )

    original = NormalCase.on_prepare
    return swapped((NormalCase, "on_prepare", on_prepare), *everywhere(valid))


def everywhere(valid: Callable[..., bool]) -> tuple[tuple[object, str, object], ...]:
    """Swaps that replace the check of prepared certificates in each module that uses it."""
    from consensus.pbft import new_view

    name = "prepared_certificate_flaw"
    return tuple((module, name, as_flaw(valid)) for module in (certificates, new_view))


def digest_not_compared() -> Patch:
    """Votes count for the proposal even if they name another digest."""

    def matching(self: Ballot[Any], _digest: bytes, count: int) -> Any:
        found = [vote for _, vote in sorted(self.votes.items())]
        return tuple(found[:count]) if len(found) >= count else None

    return swapped(
        (Ballot, "matching", matching),
        (certificates, "_matches_prepared", _same_slot),
        (certificates, "_matches_decision", _same_slot),
    )


def _same_slot(vote: object, certificate: object) -> bool:
    return (vote.view, vote.sequence) == (certificate.view, certificate.sequence)  # type: ignore[attr-defined]


def one_domain() -> Patch:
    """The type isn't signed: a PREPARE with its signature is as good as a COMMIT."""

    def signing_bytes(self: Prepare | Commit) -> bytes:
        return canonical("vote", self.chain, self.epoch, self.sender, *self.body())

    def prop() -> object:
        made = cached_property(signing_bytes)
        made.__set_name__(Prepare, "signing_bytes")
        return made

    return _overridden(prop, Prepare, Commit)


def _overridden(prop: object, *owners: type) -> Patch:
    from contextlib import contextmanager

    @contextmanager
    def patch():  # type: ignore[no-untyped-def]
        for owner in owners:
            type.__setattr__(owner, "signing_bytes", prop())  # type: ignore[operator]
        try:
            yield
        finally:
            for owner in owners:
                type.__delattr__(owner, "signing_bytes")

    return patch()


def later_vote_replaces() -> Patch:
    """The last vote under a sender's name stands, authentic or not."""

    def replacing(table: str, original: object) -> object:
        def on_vote(self: NormalCase, message: Prepare | Commit) -> None:
            slot = self.core.slots.get(message.sequence)
            if slot is not None and slot.view == message.view:
                position = self.core.committee.index(message.sender)
                votes = getattr(slot, table).votes
                known = votes.get(position)
                if known is not None and known.digest != message.digest:
                    votes[position] = message
                    return
            original(self, message)  # type: ignore[operator]

        return on_vote

    return swapped(
        (NormalCase, "on_prepare", replacing("prepares", NormalCase.on_prepare)),
        (NormalCase, "on_commit", replacing("commits", NormalCase.on_commit)),
    )


def todays_committee() -> Patch:
    """Certificates of any sequence are verified against the newest known committee."""
    return swapped((Configurations, "at", lambda self, sequence: self.newest))
