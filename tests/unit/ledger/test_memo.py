"""The cache of block results: keys, read-only views and eviction."""

import pytest

from consensus.messages import Batch
from nodes.ledger.memo import ExecutionMemo, GuardedMemo
from tests.unit.ledger.samples import DEADLINE_US, propose
from tests.unit.ledger.support import MILLION, Desk, money


def pay(desk: Desk, amount: int = MILLION) -> None:
    where = {"source": "dealer-1/main", "target": "dealer-2/main"}
    desk.ok("dealer-1", "TRANSFER", **where, amount=money(amount))


def history(desk: Desk) -> list[tuple[bytes, bytes]]:
    """Execute transfers, an expiring trade and a refusal; return the roots along the way."""
    roots = []
    pay(desk)
    desk.send(*propose(desk)[:2])
    desk.ok("exchange-b", "DVP_ACCEPT", id="d")
    roots.append(desk.roots())
    pause = desk.request("vault", b"no transaction")
    desk.block(pause, after_us=DEADLINE_US)
    roots.append(desk.roots())
    desk.block(after_us=1)
    pay(desk, 2)
    roots.append(desk.roots())
    return roots


def test_cached_results_give_the_same_state_as_execution() -> None:
    memo = ExecutionMemo()
    plain, first, second = Desk(), Desk(memo=memo), Desk(memo=memo)
    wanted = history(plain)
    assert history(first) == wanted
    executed = len(memo)
    assert history(second) == wanted
    assert len(memo) == executed == second.ledger.height
    assert second.system_receipts == plain.system_receipts != []
    assert second.ledger._state.values == plain.ledger._state.values
    assert second.ledger._state.due(1 << 60) == plain.ledger._state.due(1 << 60)
    assert second.ledger.is_stale("dealer-1", 2)
    pay(second)
    pay(plain)
    assert second.roots() == plain.roots(), "and goes on from there"


def test_memo_does_not_share_results_between_different_states() -> None:
    memo = ExecutionMemo()
    first, second = Desk(memo=memo), Desk(memo=memo)
    pay(first)
    pay(second, 2)
    assert first.roots() != second.roots()
    request = first.request("dealer-2", b"?")
    assert first.block(request).state_root != second.block(request).state_root


def test_memo_misses_for_a_different_batch_with_an_equal_digest() -> None:
    """All null batches have one digest; only the time that they propose differs."""
    desk = Desk(memo=ExecutionMemo())
    place = (1, 0, *desk.roots())
    desk.block(after_us=5)
    memo = desk.ledger._memo
    assert memo is not None
    assert memo.recall(place, Batch(5, ())) is not None
    assert Batch(6, ()).digest == Batch(5, ()).digest
    assert memo.recall(place, Batch(6, ())) is None


def test_read_only_memo_stores_no_results() -> None:
    memo = ExecutionMemo()
    reading = Desk(memo=GuardedMemo(memo, lambda: False))
    pay(reading)
    assert len(memo) == 0
    writing = Desk(memo=memo)
    pay(writing)
    assert len(memo) == 1


def test_full_memo_evicts_the_oldest_result() -> None:
    memo = ExecutionMemo(limit=2)
    desk = Desk(memo=memo)
    places = []
    for time_us in (1, 2, 3):
        places.append((time_us, 0, *desk.roots()))
        desk.block(after_us=time_us)
    assert len(memo) == 2
    assert memo.recall(places[0], Batch(1, ())) is None
    assert memo.recall(places[2], Batch(3, ())) is not None


@pytest.mark.slow
def test_remembered_replies_count_towards_the_size_of_the_memo(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr("nodes.ledger.memo.MAX_CHANGES", 20)
    memo = ExecutionMemo()
    desk = Desk(memo=memo)
    for _ in range(64):
        pay(desk, 1)
    assert len(memo) == 2, "each has two balances and up to 64 replies"
