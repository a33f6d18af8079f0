"""The fast path discards only copies that the full handler would ignore."""

from __future__ import annotations

import pytest

from consensus.common.ballot import MORE
from consensus.qbft.messages import Commit, Prepare, Proposal
from tests.unit.qbft.bench import Bench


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
