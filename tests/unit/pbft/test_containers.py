"""Rule 32: the bounds that the check ``bounded-memory`` applies, at their edges."""

import pytest

from consensus.common.self_checks.containers import Bound, LedgerFacts, in_window
from tests.unit.pbft.bench import Bench

LEDGER = LedgerFacts(is_party=lambda _id: True, is_executed=lambda _id, _number: False)


def bound_of(bench: Bench, text: str) -> Bound:
    """The bound of r1 that reports describe with ``text``."""
    return next(bound for bound in bench["r1"].replica.containers(LEDGER) if bound.text == text)


@pytest.mark.parametrize(("sequence", "allowed"), [(0, False), (1, True), (4, True), (5, False)])
def test_window_excludes_the_stable_checkpoint_and_includes_the_high_watermark(
    sequence: int, allowed: bool
) -> None:
    core = Bench(4, checkpoint_interval=2, window=4)["r1"].replica.core
    assert in_window(core, {}).holds([sequence]) is allowed


def test_forwarded_requests_must_be_less_than_one_status_interval_apart() -> None:
    bench = Bench(4)
    bound = bound_of(bench, "the requests of one status interval")
    interval_us = bench.parameters.status_interval_us
    assert bound.holds({"first": 0, "last": interval_us - 1})
    assert not bound.holds({"first": 0, "last": interval_us})


def test_one_source_may_have_exactly_its_limit_of_open_requests() -> None:
    bench = Bench(4)
    bound = bound_of(bench, "at most pieces_per_source open requests")
    limit = bench["r1"].replica.core.limits.pieces_per_source
    full = {f"piece {number}": "r2" for number in range(limit)}
    assert bound.holds(full)
    assert not bound.holds(full | {"one more": "r2"})
