"""Rule 2: a Byzantine validator's vote counts in a certificate only with a valid signature."""

import pytest
from msgspec.structs import replace

from chainsim.checks.pbft_specification import Facts
from chainsim.checks.pbft_specification.facts import Statement
from chainsim.checks.pbft_specification.signatures import Signatures, signed
from chainsim.checks.suite import SPECIFICATION
from chainsim.explore.mutants import MODULE, Planted, planted
from chainsim.explore.sweep.outcome import run_scenario
from consensus.crypto import SCHEMES
from consensus.messages import NULL_BATCH, Checkpoint, Commit, Prepare, PrePrepare
from consensus.messages import signed as seal
from scenarios.loader import load_text
from tests.unit.checks.pbft_specification.scene import NULL, K, L, Scene
from tests.unit.explore.support import QUICK

CHAIN = b"genesis"
A, B = b"a" * 32, b"b" * 32


@pytest.mark.parametrize("scheme", list(SCHEMES))
def test_the_specification_encodes_each_vote_to_the_same_bytes_as_validators(scheme: str) -> None:
    made = SCHEMES[scheme]()
    signer = made.signer(bytes(32))
    book = Signatures(CHAIN, made.verifier().verify)
    book.add_epoch(3, {"r1": signer.public_key})
    votes = (
        PrePrepare(CHAIN, 3, "r1", view=2, sequence=70_000, digest=A, batch=NULL_BATCH),
        Prepare(CHAIN, 3, "r1", view=2, sequence=70_000, digest=A),
        Commit(CHAIN, 3, "r1", view=2, sequence=70_000, digest=A),
        Checkpoint(CHAIN, 3, "r1", sequence=70_000, digest=A),
    )
    for vote in votes:
        view = 0 if vote.TYPE == "checkpoint" else 2
        said = (vote.TYPE, 3, view, 70_000, A)
        assert signed(CHAIN, "r1", said) == vote.signing_bytes
        assert book.verifies("r1", said, seal(vote, signer).signature)
        for kind in {other.TYPE for other in votes} - {vote.TYPE}:
            assert not book.verifies("r1", (kind, *said[1:]), seal(vote, signer).signature)


def test_signature_is_valid_for_only_one_statement_signer_and_epoch() -> None:
    made = SCHEMES["fast"]()
    mine, others = made.signer(bytes(32)), made.signer(b"1" * 32)
    book = Signatures(CHAIN, made.verifier().verify)
    book.add_epoch(0, {"r1": mine.public_key, "r2": others.public_key})
    book.add_epoch(1, {"r1": others.public_key})
    book.add_epoch(1, {"r1": mine.public_key})
    said: Statement = ("commit", 0, 0, 1, A)
    signature = mine.sign(signed(CHAIN, "r1", said))
    assert book.verifies("r1", said, signature)
    assert not book.verifies("r2", said, signature)
    assert not book.verifies("r1", ("commit", 0, 0, 1, B), signature)
    assert not book.verifies("r1", said, others.sign(signed(CHAIN, "r1", said)))
    assert not book.verifies("a stranger", said, signature)
    later: Statement = ("commit", 1, 0, 9, A)
    assert not book.verifies("r1", later, mine.sign(signed(CHAIN, "r1", later))), "the key before"
    assert book.verifies("r1", later, others.sign(signed(CHAIN, "r1", later)))


def test_rule_2_a_byzantine_vote_with_an_invalid_signature_does_not_count() -> None:
    scene = Scene(byzantine=["r3"])
    junk: set[str] = set()
    scene.facts = Facts(scene.names, scene.honest, K, L, NULL, lambda who, *_: who not in junk)
    scene.rules = type(scene.rules)(scene.facts)
    scene.prepared(0, 1, A)
    signers = ("r0", "r1", "r3")
    assert scene.executes("r0", 1, A, signers=signers) == ""
    junk.add("r3")
    assert "on 2 COMMITs" in scene.executes("r1", 1, A, signers=signers)
    assert scene.executes("r1", 1, A, signers=("r0", "r1", "r2", "r3")) == ""


DAMAGED = """
[[faults]]
kind = "byzantine"
node = "v4"
behaviour = "conflicting-votes"
chance = 0.25
[[faults]]
kind = "link"
from = ["v4"]
corrupt = 0.5
at = "0s"
for = "2s"
"""


@pytest.mark.slow
def test_executing_on_a_corrupted_byzantine_commit_is_rejected() -> None:
    """Under mutant 30, corrupted COMMITs of the Byzantine v4 replace valid ones."""
    scenario = load_text(QUICK.replace("validators = 4", "validators = 6") + DAMAGED)
    with planted(Planted(MODULE, 30)):
        for seed in range(12):
            found = run_scenario(replace(scenario, seed=seed), further=(SPECIFICATION,)).found
            refused = [each.detail for each in found if each.check == SPECIFICATION]
            if refused:
                assert "rule 5: executed" in refused[0]
                assert "on 3 COMMITs of distinct members, 4 are needed" in refused[0]
                return
    raise AssertionError("a dozen runs were accepted")
