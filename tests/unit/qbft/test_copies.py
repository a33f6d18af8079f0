"""The fast path discards only copies that the full handler would ignore."""

import pytest

from consensus.common.ballot import MORE
from consensus.qbft.messages import Commit, Prepare, Proposal
from tests.unit.qbft.bench import SECOND, Bench


@pytest.mark.parametrize("kind", [Proposal, Prepare, Commit])
def test_a_copy_is_discarded_but_no_first_or_conflicting_message(kind: type) -> None:
    bench = Bench(4)
    host = bench["r2"]
    first, conflicting = (
        bench.proposal(block) if kind is Proposal else bench.vote(kind, "r0", block)
        for block in (bench.block(1), bench.block(2))
    )
    assert host.replica.count(first, 0) == MORE
    host.receive(first)
    assert host.replica.count(first, 0) == 0
    assert not host.receive(first)
    assert host.replica.count(conflicting, 0) == MORE


def test_a_copy_takes_the_full_handler_once_the_replica_is_idle() -> None:
    bench = Bench(4)
    bench.decide(1)
    host = bench["r2"]
    copy = host.blocks[0].certificate.commits[0]
    assert host.replica.count(copy, bench.now_us) == 0
    bench.run_for(30 * SECOND)
    assert host.replica.count(copy, bench.now_us) == MORE
