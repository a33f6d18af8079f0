"""An adversary has its own keys, those of its coalition, and nothing else."""

import pytest

from chainsim.runs.build import build
from chainsim.trace.recorder import Recorder
from chainsim.trace.records import Accused
from consensus.crypto import Signer, Verifier
from consensus.declaring.external import Packet
from consensus.messages import Commit
from consensus.types import Committee, Member
from nodes.byzantine import (
    BEHAVIOURS,
    Accessory,
    Attacker,
    Behaviour,
    Byzantine,
    Options,
)
from nodes.validator import Validator
from scenarios.loader import load_text
from scenarios.support.keys import Keys
from scenarios.support.rng import Stream
from tests.simulation.runs import BASE

COALITIONS = ("collude", "veto", "spend-twice", "fake-payment")
CHAIN = b"c" * 32
KEYS = Keys(1, "fast")
IDS = ("v0", "v1", "v2", "v3")


def committee(epoch: int = 0, generation: int = 0, rotated: str = "v1") -> Committee:
    """A committee in which ``rotated`` has the key of the given generation."""
    return Committee(
        epoch,
        [Member(id_, KEYS.validator(id_, generation * (id_ == rotated)).public_key) for id_ in IDS],
    )


def keys_of(id_: str, generations: int = 1) -> tuple[Signer, ...]:
    return tuple(KEYS.validator(id_, generation) for generation in range(generations))


def attacker(**more: object) -> Attacker:
    return Attacker(
        id="v1",
        chain=CHAIN,
        committee=committee(),
        signer=KEYS.validator("v1"),
        draws=Stream(1, "adversary"),
        **more,  # type: ignore[arg-type]
    )


def commit(sender: str) -> Commit:
    return Commit(CHAIN, 0, sender, 0, 1, b"d" * 32)


def is_signed(message: Commit, members: Committee) -> bool:
    verifier: Verifier = KEYS.scheme.verifier()
    key = members.public_key(message.sender)
    return verifier.verify(key, message.signing_bytes, message.signature)


def test_attacker_has_only_the_allowed_fields() -> None:
    """Keys: its own, and accessories'. No verifier's secrets, no world, no other node."""
    assert Attacker.__struct_fields__ == (
        "id",
        "chain",
        "committee",
        "signer",
        "draws",
        "options",
        "parameters",
        "keys",
        "protocol",
        "proposer",
        "accessories",
    )


def test_lone_attacker_can_sign_only_in_its_own_name() -> None:
    alone = attacker()
    assert is_signed(alone.sign(commit("v1")), committee())
    assert not is_signed(alone.sign(commit("v2")), committee()), "another's name, its own key"
    with pytest.raises(KeyError):
        alone.sign_for(commit("v2"))


def test_coalition_can_sign_only_for_its_members() -> None:
    both = attacker(accessories=(Accessory("v2", lambda: keys_of("v2")),))
    assert is_signed(both.sign_for(commit("v1")), committee())
    assert is_signed(both.sign_for(commit("v2")), committee())
    with pytest.raises(KeyError):
        both.sign_for(commit("v3"))


def test_attacker_signs_with_its_new_key_once_the_rotation_is_in_force() -> None:
    before = attacker(keys=lambda: keys_of("v1", 2))
    assert is_signed(before.sign(commit("v1")), committee()), "ordered, and not in force yet"
    after = before.for_committee(committee(1, 1))
    assert after.committee.epoch == 1
    assert is_signed(after.sign(commit("v1")), committee(1, 1))
    assert not is_signed(before.sign(commit("v1")), committee(1, 1))


def test_coalition_signs_for_a_rotated_member_with_its_new_key() -> None:
    accessory = Accessory("v2", lambda: keys_of("v2", 2))
    both = attacker(keys=lambda: keys_of("v1"), accessories=(accessory,))
    rotated = committee(1, 1, "v2")
    assert is_signed(both.for_committee(rotated).sign_for(commit("v2")), rotated)


BYZANTINE = """
[[faults]]
kind = "byzantine"
nodes = ["v0", "v2"]
behaviour = "{behaviour}"

[expect]
safety = "violated"
liveness = "ignore"
"""


AGAINST_PBFT = {name: kind for name, kind in BEHAVIOURS.items() if Packet not in kind.NEEDS}


@pytest.mark.parametrize("behaviour", [name for name in AGAINST_PBFT if name != "twins"])
def test_only_colluding_attackers_hold_other_members_keys(behaviour: str) -> None:
    scenario = load_text(BASE.format(n=4) + BYZANTINE.format(behaviour=behaviour))
    simulation = build(scenario)
    world = simulation.world
    made = world.adversary
    assert made is not None
    for id_, other in (("v0", "v2"), ("v2", "v0")):
        options = Options(members=("v0", "v2"))
        adversary = made(id_, behaviour, options, Stream(1, "x"))(
            world.network.hosts[id_].factory()
        )
        assert isinstance(adversary, Byzantine)
        given = adversary.behaviour.attacker
        assert given.keys is not None
        assert public(given.keys()) == public((simulation.keys.validator(id_),))
        held = {accessory.id: public(accessory.keys()) for accessory in given.accessories}
        theirs = public((simulation.keys.validator(other),))
        assert held == ({other: theirs} if behaviour in COALITIONS else {})


def public(keys: tuple[Signer, ...]) -> list[bytes]:
    return [key.public_key for key in keys]


def test_twin_copy_gets_all_keys_of_the_original_validator() -> None:
    simulation = build(load_text(BASE.format(n=4)))
    simulation.nodes.key_rings["v2"].rotate(None)
    clone = simulation.world.faults.twins.spec_of("v2").factory()
    assert isinstance(clone, Validator)
    assert public(clone._responder.signers) == public(simulation.nodes.key_rings["v2"].held)
    assert len(clone._responder.signers) == 2


ROTATED = """
[[workload]]
kind = "transfers"
rate = "20/s"
start = "3s"
stop = "4s"

[[faults]]
kind = "rotate-key"
node = "v2"
at = "1s"

[[faults]]
kind = "byzantine"
node = "v2"
behaviour = "{behaviour}"
{more}
[expect]
culprits = ["v2"]
"""


@pytest.mark.slow
@pytest.mark.parametrize(
    ("behaviour", "more"),
    [("conflicting-votes", ""), ("random-mutation", "chance = 0.5")],
)
def test_rule_27_byzantine_validator_still_signs_valid_messages_after_key_rotation(
    behaviour: str, more: str
) -> None:
    text = BASE.format(n=4) + ROTATED.format(behaviour=behaviour, more=more)
    recorder = Recorder()
    seen: list[Accused] = []
    recorder.subscribe(Accused, seen.append)
    result = build(load_text(text, seed=3), recorder).run()
    assert not [check.detail for check in result.checks if not check.ok]
    epochs = {record.evidence.first.epoch for record in seen if record.evidence}
    assert max(epochs) >= 1


@pytest.mark.parametrize("kind", AGAINST_PBFT.values())
def test_every_behaviour_lists_the_rules_that_stop_it(kind: type[Behaviour]) -> None:
    assert kind.STOPPED_BY
    assert set(kind.STOPPED_BY) <= set(range(1, 35))
    assert list(kind.STOPPED_BY) == sorted(kind.STOPPED_BY)
