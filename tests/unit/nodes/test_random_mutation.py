"""``random-mutation``: the effect of each mutation, and the check that makes it harmless."""

from collections.abc import Callable
from contextlib import AbstractContextManager

import pytest

from chainsim.simulation.patching import swapped
from consensus.crypto import Signer
from consensus.events import Receive
from consensus.messages import NULL_BATCH, Commit, Message, Prepare, PrePrepare, signed
from consensus.pbft.core import Core
from consensus.types import Committee, Member, NodeId
from nodes.byzantine import Attacker, Options
from nodes.byzantine.behaviours.random_mutation import RandomMutation
from scenarios.support.keys import Keys
from scenarios.support.rng import PPM, Stream
from tests.mutants import votes
from tests.simulation.attacks import weakened
from tests.simulation.attacks.byzantine_cases import CRASHED_PRIMARY, byzantine
from tests.simulation.runs import Run

Patch = AbstractContextManager[None]

CHAIN = b"c" * 32
KEYS = Keys(1, "fast")
IDS = ("v0", "v1", "v2", "v3")
COMMITTEE = Committee(0, [Member(id_, KEYS.validator(id_).public_key) for id_ in IDS])


def mutator(seed: int = 1) -> RandomMutation:
    return RandomMutation(
        Attacker(
            id="v1",
            chain=CHAIN,
            committee=COMMITTEE,
            signer=KEYS.validator("v1"),
            draws=Stream(seed, "mutations"),
            options=Options(chance_ppm=PPM),
        )
    )


def vote(kind: type[Prepare | Commit], sender: str, sequence: int = 7) -> Prepare | Commit:
    key: Signer = KEYS.validator(sender)
    return signed(kind(CHAIN, 0, sender, 0, sequence, bytes([sequence]) * 32), key)


def verifies(message: Message) -> bool:
    key = COMMITTEE.public_key(message.sender)
    signature: bytes = message.signature  # type: ignore[attr-defined]
    return KEYS.scheme.verifier().verify(key, message.signing_bytes, signature)


MINE = vote(Commit, "v1")


@pytest.mark.parametrize("seed", range(20))
def test_message_with_a_spoofed_sender_fails_verification(seed: int) -> None:
    spoofed = mutator(seed)._spoof_sender(MINE)
    assert spoofed is not None
    assert spoofed.sender in ("v0", "v2", "v3")
    assert not verifies(spoofed)


@pytest.mark.parametrize("kind", [Prepare, Commit])
def test_retyped_vote_keeps_its_signature_and_fails_verification(
    kind: type[Prepare | Commit],
) -> None:
    behaviour = mutator()
    theirs = vote(kind, "v2")
    list(behaviour.inbound(Receive(1, theirs)))
    found = behaviour._retype(PrePrepare(CHAIN, 0, "v1", 0, 1, NULL_BATCH.digest))
    assert isinstance(found, Prepare | Commit)
    assert type(found) is not kind
    assert (found.sender, found.signature) == ("v2", theirs.signature)
    assert not verifies(found)


@pytest.mark.parametrize("seed", range(20))
def test_splicing_copies_at_most_one_field_from_the_donor_message(seed: int) -> None:
    behaviour = mutator(seed)
    donor = vote(Commit, "v2", 9)
    list(behaviour.inbound(Receive(1, donor)))
    found = behaviour._splice(MINE)
    assert isinstance(found, Commit)
    names = [name for name in MINE.__struct_fields__ if name != "signature"]
    changed = [name for name in names if getattr(found, name) != getattr(MINE, name)]
    assert len(changed) <= 1
    assert all(getattr(found, name) == getattr(donor, name) for name in changed)
    if found.sender != "v1":
        assert not verifies(found)


@pytest.mark.parametrize("seed", range(20))
def test_message_moved_to_another_epoch_verifies_only_if_signed_again(seed: int) -> None:
    found = mutator(seed)._other_epoch(MINE)
    assert isinstance(found, Commit)
    assert found.epoch == 1
    assert verifies(found) == (found.signature != MINE.signature)


def only(mutation: str) -> Patch:
    """Restrict ``RandomMutation`` to one mutation."""

    def begin(self: RandomMutation, attacker: Attacker) -> None:
        original(self, attacker)
        self._mutations = (getattr(self, mutation),)

    original = RandomMutation.__init__
    return swapped((RandomMutation, "__init__", begin))


def any_member_will_do() -> Patch:
    """A signature is accepted under any member's key, regardless of the named sender."""

    def authentic(self: Core, message: Message) -> bool:
        committee = self.committee
        signature: bytes = message.signature  # type: ignore[attr-defined]
        keys = (member.public_key for member in committee.members)
        named = message.epoch == committee.epoch and message.sender in committee
        return named and any(self._verify(key, message.signing_bytes, signature) for key in keys)

    return swapped((Core, "authentic", authentic))


V3_HEARS_LATE = """
[[faults]]
kind = "link"
from = ["v1", "v2"]
to = "v3"
latency = "300ms"
at = "0s"
until = "3s"
"""
"""A slow link, so that v3 sends its PREPARE at once but cannot commit yet."""
ALONE: dict[str, tuple[Callable[[], Patch], NodeId, str]] = {
    "_spoof_sender": (any_member_will_do, "v0", ""),
    "_retype": (votes.one_domain, "v0", V3_HEARS_LATE),
    "_splice": (weakened.digest_believed, "v1", CRASHED_PRIMARY),
}
"""Mutation -> (patch that removes its check, Byzantine node, additional faults)."""


@pytest.mark.slow
@pytest.mark.parametrize("mutation", ALONE)
def test_each_mutation_violates_safety_when_its_check_is_removed(mutation: str) -> None:
    guard, node, besides = ALONE[mutation]
    fault = byzantine("random-mutation", node, "chance = 1.0") + besides
    with guard(), only(mutation):
        broken = (name for seed in (1, 2, 3) for name in Run(fault, seed=seed).broken())
        assert any(name in ("agreement", "true-votes", "chain-integrity") for name in broken)


@pytest.mark.slow
@pytest.mark.parametrize("mutation", ALONE)
def test_each_mutation_is_harmless_against_the_unmodified_protocol(mutation: str) -> None:
    _, node, besides = ALONE[mutation]
    fault = byzantine("random-mutation", node, "chance = 1.0") + besides
    with only(mutation):
        assert Run(fault, seed=2).broken() == []
