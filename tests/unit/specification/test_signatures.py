"""Rule 2: a vote in a hostile validator's name counts in a certificate only if it signed that."""

from __future__ import annotations

import pytest
from msgspec.structs import replace

from chainsim.checks import SPECIFICATION
from chainsim.explore.mutants import MODULE, Planted, planted
from chainsim.explore.sweep.outcome import run_scenario
from chainsim.specification import Facts
from chainsim.specification.facts import Statement
from chainsim.specification.signatures import Signatures, signed
from consensus.crypto import SCHEMES
from consensus.messages import NULL_BATCH, Checkpoint, Commit, Prepare, PrePrepare
from consensus.messages import signed as seal
from scenarios.loader import load_text
from tests.unit.explore.support import QUICK
from tests.unit.specification.scene import NULL, K, L, Scene

CHAIN = b"genesis"
A, B = b"a" * 32, b"b" * 32


@pytest.mark.parametrize("scheme", list(SCHEMES))
def test_what_is_signed_is_what_validators_sign(scheme: str) -> None:
    """Two encoders, written apart, over every kind of vote."""
    made = SCHEMES[scheme]()
    signer = made.signer(bytes(32))
    book = Signatures(CHAIN, made.verifier().verify)
    book.begins(3, {"r1": signer.public_key})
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
        assert book.hold("r1", said, seal(vote, signer).signature)
        for kind in {other.TYPE for other in votes} - {vote.TYPE}:
            assert not book.hold("r1", (kind, *said[1:]), seal(vote, signer).signature)


def test_a_signature_holds_for_one_statement_one_signer_and_one_epoch() -> None:
    made = SCHEMES["fast"]()
    mine, others = made.signer(bytes(32)), made.signer(b"1" * 32)
    book = Signatures(CHAIN, made.verifier().verify)
    book.begins(0, {"r1": mine.public_key, "r2": others.public_key})
    book.begins(1, {"r1": others.public_key})
    book.begins(1, {"r1": mine.public_key})
    said: Statement = ("commit", 0, 0, 1, A)
    signature = mine.sign(signed(CHAIN, "r1", said))
    assert book.hold("r1", said, signature)
    assert not book.hold("r2", said, signature)
    assert not book.hold("r1", ("commit", 0, 0, 1, B), signature)
    assert not book.hold("r1", said, others.sign(signed(CHAIN, "r1", said)))
    assert not book.hold("a stranger", said, signature)
    later: Statement = ("commit", 1, 0, 9, A)
    assert not book.hold("r1", later, mine.sign(signed(CHAIN, "r1", later))), "the key before"
    assert book.hold("r1", later, others.sign(signed(CHAIN, "r1", later)))


def test_rule_2_a_certificate_with_a_hostile_signers_junk_is_too_short() -> None:
    scene = Scene(hostile=["r3"])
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


def test_junk_in_a_hostile_name_is_refused_where_it_is_executed_on() -> None:
    """COMMITs of v4, hostile, are damaged on their way and take sound ones' places (bug 30)."""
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
