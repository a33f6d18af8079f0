"""Byzantine behaviours against state transfer: forged pieces and forged checkpoints (rule 22)."""

from typing import Any

import pytest

from consensus.messages import Checkpoint, Message, State, StateProof
from consensus.parameters import Limits
from nodes import tree_pieces
from nodes.byzantine import Attacker, Options
from nodes.byzantine.base import Behaviour
from nodes.byzantine.behaviours.bogus_checkpoint import BogusCheckpoint
from nodes.byzantine.behaviours.bogus_state import BogusState
from scenarios.support.rng import Stream
from tests.unit.pbft.transfer_bench import SECOND, TransferBench

pytestmark = pytest.mark.slow


def make_byzantine(
    bench: TransferBench, name: str, kind: type[Behaviour], seed: int = 1, **options: Any
) -> None:
    """Make the validator ``name`` Byzantine with the behaviour ``kind``."""
    attacker = Attacker(
        id=name,
        chain=bench.genesis.hash,
        committee=bench.committee,
        signer=bench.signers[name],
        draws=Stream(seed, name),
        options=Options(chance_ppm=1_000_000, **options),
    )
    behaviour = kind(attacker)
    validator = bench[name].validator
    honest = validator.handle
    validator.handle = lambda event: behaviour.outbound(  # type: ignore[method-assign]
        event.now_us, honest(event)
    )


def lagging(bench: TransferBench) -> None:
    """r3 misses 60 blocks, and is let in again."""
    bench.without("r3")
    bench.blocks(1, 60)
    bench.heal()


def test_rule_22_state_transfer_rejects_a_forged_piece_and_uses_honest_sources() -> None:
    bench = TransferBench(limits=Limits(piece_bytes=32))  # many pieces, many forgeries
    make_byzantine(bench, "r1", BogusState)
    lagging(bench)
    bench.run_for(10 * SECOND)
    host = bench["r3"]
    assert host.roots == bench["r0"].roots
    refused = host.reached("state-piece-refused")
    assert len(refused) == 1  # then it isn't asked again
    assert refused[0].cause.startswith("r1 ")


def test_rule_22_forged_pieces_corrupt_the_state_if_hashes_are_not_checked(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(tree_pieces, "is_expected_hash", lambda found, wanted: True)
    for seed in range(4):
        bench = TransferBench()
        for name in ("r0", "r1", "r2"):
            make_byzantine(bench, name, BogusState, seed)
        lagging(bench)
        bench.run_for(10 * SECOND)
        if bench["r3"].roots[1:] != bench["r0"].roots[1:]:
            return
    pytest.fail("no forgery changed the state")


def test_bogus_state_attack_alters_every_non_empty_state_piece() -> None:
    bench = TransferBench()
    bench.blocks(1, 10)
    make_byzantine(bench, "r1", BogusState)
    validator = bench["r1"].validator
    truth = {path: validator.snapshots.piece(10, path) for path in ("", "header", "state/", "x")}
    behaviour = BogusState(
        Attacker(
            id="r1",
            chain=bench.genesis.hash,
            committee=bench.committee,
            signer=bench.signers["r1"],
            draws=Stream(1, "lies"),
            options=Options(chance_ppm=1_000_000),
        )
    )
    for path, piece in truth.items():
        message = State(bench.genesis.hash, 0, "r1", 10, path, piece or b"")
        for _ in range(30):
            (answer,) = behaviour.rewrite("r3", message)
            assert isinstance(answer, State)
            assert (answer.piece == message.piece) == (piece is None)


def test_rule_10_forged_checkpoints_neither_stall_replicas_nor_start_a_transfer() -> None:
    bench = TransferBench()
    make_byzantine(bench, "r1", BogusCheckpoint)
    claims: list[Message] = []
    real = bench.post

    def post(source: str, to: str, message: Message) -> None:
        if source == "r1" and isinstance(message, Checkpoint | StateProof):
            claims.append(message)
        real(source, to, message)

    bench.post = post  # type: ignore[method-assign]
    bench.blocks(1, 40)
    bench.run_for(5 * SECOND)
    heights = {bench[name].height for name in ("r0", "r2", "r3")}
    assert heights == {40}
    assert {bench[name].replica.stable for name in ("r0", "r2", "r3")} == {40}
    assert not any(bench[name].reached("state-transfer-started") for name in ("r0", "r2", "r3"))
    assert {m.TYPE for m in claims} == {"checkpoint", "state-proof"}
    assert max(m.sequence for m in claims if isinstance(m, Checkpoint)) > 1000


def test_rule_33_conflicting_checkpoints_sent_to_two_groups_are_reported() -> None:
    bench = TransferBench()
    make_byzantine(bench, "r1", BogusCheckpoint, groups=(("r0",), ("r2", "r3")))
    bench.blocks(1, 4)
    first, second = (
        next(c for c in _votes(bench, name) if c.sender == "r1") for name in ("r0", "r2")
    )
    assert first.digest != second.digest
    bench["r2"].receive(first)
    assert [r.kind for r in bench["r2"].reports] == ["conflicting-checkpoint"]


def _votes(bench: TransferBench, name: str) -> list[Checkpoint]:
    """All CHECKPOINTs for the next boundary that ``name`` holds, r1's among them."""
    checkpoints = bench[name].replica.core.checkpoints
    held = [vote for votes in checkpoints._votes.values() for vote in votes.values()]
    if not any(vote.sender == "r1" for vote in held):
        bench.rule = lambda source, _to, m: not (isinstance(m, Checkpoint) and source != "r1")
        bench.blocks(5, 6)
        held = [vote for votes in checkpoints._votes.values() for vote in votes.values()]
    return held
