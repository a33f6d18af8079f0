"""Rules 29 and 32: a validator proves only what it has, in bounded answers, to known nodes."""

import pytest

from consensus.messages import FetchHeaders, FetchProof, FetchReceipts, signed
from nodes import proof_server
from tests.unit.nodes.observer_bench import ACCOUNT, World
from tests.unit.pbft.transfer_bench import TransferBench


@pytest.mark.parametrize(("last", "count"), [(5, 5), (6, 0)])
def test_rule_29_headers_are_served_only_if_the_newest_requested_one_exists(
    last: int, count: int
) -> None:
    world = World()
    world.grow()
    assert (
        len(world.answer("v0", FetchHeaders(world.chain, 0, "auditor", 1, last)).headers) == count
    )


def test_rule_32_answer_ends_before_the_block_that_exceeds_the_limit_on_receipts(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(proof_server, "MAX_RECEIPTS", 3)
    world = World()
    world.grow()
    answer = world.answer("v0", FetchReceipts(world.chain, 0, "auditor", 1, 5, ACCOUNT))
    assert (answer.through, len(answer.receipts)) == (3, 3)


def test_rule_29_validator_ignores_the_queries_of_an_unknown_node() -> None:
    bench = TransferBench()
    bench.blocks(1, 2)
    host, chain = bench["r0"], bench.genesis.hash
    assert host.receive(FetchHeaders(chain, 0, "watcher", 1, 2))
    assert not host.receive(FetchHeaders(chain, 0, "stranger", 1, 2))
    assert not host.receive(signed(FetchProof(chain, 0, "stranger", "desk"), bench.signers["c0"]))
