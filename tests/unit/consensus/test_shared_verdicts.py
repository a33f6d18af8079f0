"""The receivers of one view change verify its certificates once, but each judges for itself."""

from collections.abc import Callable
from typing import Any

import pytest
from msgspec.structs import replace

from consensus.crypto import _FastVerifier
from consensus.effects import Compute
from consensus.messages import Batch, Checkpoint, Message, ViewChange, signed
from consensus.types import Committee, FaultBound
from tests.unit.pbft.bench import CHAIN, Bench, Host
from tests.unit.pbft.view_messages import certificate, view_change
from tests.unit.qbft.bench import Bench as QbftBench

QUORUM = ("r0", "r1", "r2")
Case = Callable[[], tuple[Bench, Message]]


def prepared_in_view_change() -> tuple[Bench, Message]:
    bench = Bench(4)
    return bench, view_change(bench, "r1", 1, (certificate(bench, Batch(0, (bench.request(1),))),))


def checkpoint_in_view_change() -> tuple[Bench, Message]:
    bench = Bench(4)
    stable = bench.parameters.checkpoint_interval
    proof = [signed(Checkpoint(CHAIN, 0, id_, stable, b"x"), bench.signers[id_]) for id_ in QUORUM]
    change = ViewChange(CHAIN, 0, "r1", 1, stable, tuple(proof), ())
    return bench, signed(change, bench.signers["r1"])


def prepared_in_round_change() -> tuple[Bench, Message]:
    bench = QbftBench(4)
    block = bench.block(1)
    return bench, bench.change("r1", 1, block, 0, bench.prepares(block, QUORUM))


def justified_proposal() -> tuple[Bench, Message]:
    bench = QbftBench(4)
    changes = tuple(bench.change(id_, 1) for id_ in QUORUM)
    return bench, bench.proposal(bench.block(1, by="r1"), 1, changes=changes)


every_proof = pytest.mark.parametrize(
    "case",
    [
        prepared_in_view_change,
        checkpoint_in_view_change,
        prepared_in_round_change,
        justified_proposal,
    ],
)


@pytest.fixture(autouse=True)
def verified(monkeypatch: pytest.MonkeyPatch) -> list[bytes]:
    """The payloads whose signatures were really checked."""
    payloads: list[bytes] = []
    original = _FastVerifier.verify

    def verify(self: _FastVerifier, key: bytes, payload: bytes, signature: bytes) -> bool:
        payloads.append(payload)
        return original(self, key, payload, signature)

    monkeypatch.setattr(_FastVerifier, "verify", verify)
    return payloads


def verdicts(host: Host, message: Message) -> list[bool]:
    """Deliver ``message``, and return the shipped verdicts that the host's hook is given."""
    given: list[bool] = []

    def accepts(_kind: str, _votes: Any, is_valid: bool) -> bool:
        given.append(is_valid)
        return is_valid

    host.replica.core.accepts_certificate = accepts
    host.receive(message)
    return given


@every_proof
def test_a_second_receiver_skips_the_certificate_but_is_charged_the_same(
    case: Case, verified: list[bytes]
) -> None:
    bench, message = case()
    counts, charges = [], []
    for id_ in ("r2", "r3"):
        verified.clear()
        charges += [effect for effect in bench[id_].receive(message) if type(effect) is Compute]
        counts.append(len(verified))
    assert counts[0] - counts[1] == len(QUORUM)
    assert charges[0] == charges[1]


@every_proof
def test_each_receivers_hook_judges_a_shared_certificate(case: Case) -> None:
    bench, message = case()
    assert verdicts(bench["r2"], message) == verdicts(bench["r3"], message) == [True]


@every_proof
def test_a_variant_with_its_own_signature_check_takes_no_shared_verdict(case: Case) -> None:
    bench, message = case()
    assert verdicts(bench["r2"], message) == [True]
    bench["r3"].replica.core.authentic = lambda shown: shown.sender != "r2"
    assert verdicts(bench["r3"], message) == [False]


def test_a_receiver_with_another_quorum_takes_no_shared_verdict() -> None:
    bench, message = prepared_in_round_change()
    assert verdicts(bench["r2"], message) == [True]
    stricter = Committee(0, bench.committee.members, replace(FaultBound.of("byzantine"), quorum=4))
    bench["r3"].replica.core.set_committee(stricter)
    assert verdicts(bench["r3"], message) == [False]


def test_every_receiver_finds_a_forged_vote_in_a_copy_of_a_valid_message() -> None:
    bench, message = prepared_in_round_change()
    assert verdicts(bench["r0"], message) == [True]
    first, *others = message.prepares
    forged = replace(message, prepares=(replace(first, signature=b"forged"), *others))
    assert verdicts(bench["r2"], forged) == verdicts(bench["r3"], forged) == [False]
