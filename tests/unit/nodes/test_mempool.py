"""The mempool: fairness, caps, dedupe by number; and a state machine against a naive model."""

from collections.abc import Callable

import pytest
from hypothesis import settings
from hypothesis import strategies as st
from hypothesis.stateful import RuleBasedStateMachine, invariant, precondition, rule

from consensus.limits import BATCH_BYTES
from consensus.messages import Request
from consensus.parameters import Parameters
from nodes.mempool import Mempool, reached_limit_name
from tests.cases import sized


def request(client: str, number: int, operation: bytes = b"x") -> Request:
    return Request(b"", 0, client, number, operation, b"key")


def keys(requests: tuple[Request, ...]) -> list[tuple[str, int]]:
    return [(item.sender, item.number) for item in requests]


def filled(*entries: tuple[str, int]) -> Mempool:
    pool = Mempool()
    for client, number in entries:
        assert pool.add(request(client, number))
    return pool


def test_selection_is_round_robin_by_client_name_and_request_number() -> None:
    pool = filled(("b", 2), ("b", 1), ("a", 3), ("c", 1), ("b", 3))
    assert keys(pool.select(3)) == [("a", 3), ("b", 1), ("c", 1)]
    assert keys(pool.select(3)) == [("b", 2), ("b", 3)]
    assert pool.select(3) == ()


def test_selection_resumes_after_the_client_served_last() -> None:
    pool = filled(*((client, number) for client in "abc" for number in (1, 2)))
    assert keys(pool.select(1)) == [("a", 1)]
    assert keys(pool.select(1)) == [("b", 1)]
    assert keys(pool.select(4)) == [("c", 1), ("a", 2), ("b", 2), ("c", 2)]


def test_batch_byte_limit_caps_large_operations_without_excluding_other_clients() -> None:
    pool = filled(("b", 1), ("c", 1))
    for number in range(1, 9):
        pool.add(request("a", number, bytes(BATCH_BYTES // 4)))
    assert keys(pool.unproposed(99)) == [("a", 1), ("b", 1), ("c", 1), ("a", 2), ("a", 3)]
    assert keys(pool.select(99)) == [("a", 1), ("b", 1), ("c", 1), ("a", 2), ("a", 3)]
    assert keys(pool.select(99)) == [("a", number) for number in (4, 5, 6, 7)]
    assert keys(pool.select(99)) == [("a", 8)]
    pool.add(request("a", 9, bytes(BATCH_BYTES + 1)))
    assert keys(pool.select(99)) == [("a", 9)], "one is never too long"


def test_listing_unproposed_requests_covers_every_client_and_marks_none_as_selected() -> None:
    pool = filled(*((client, number) for client in "abc" for number in (1, 2, 3)))
    pool.mark_selected((request("b", 1),))
    assert keys(pool.unproposed(1)) == [("a", 1), ("b", 2), ("c", 1)]
    assert keys(pool.unproposed(5)) == [("a", 1), ("b", 2), ("c", 1), ("a", 2), ("b", 3)]
    assert len(pool.unproposed(99)) == len(pool) == 8


def test_a_flood_delays_no_other_client() -> None:
    pool = Mempool(per_client_limit=100, total_limit=150)
    taken = [pool.add(request("flood", number)) for number in range(1, 500)]
    assert sum(taken) == 100
    assert pool.add(request("quiet", 1))
    assert ("quiet", 1) in keys(pool.select(2))


def test_a_full_pool_refuses_and_evicts_nothing() -> None:
    pool = Mempool(per_client_limit=3, total_limit=4)
    held = [request("a", 1), request("b", 1), request("b", 2), request("b", 3)]
    assert all(pool.add(item) for item in held)
    assert not pool.add(request("b", 4))
    assert not pool.add(request("c", 1))
    assert all(item in pool for item in held)
    assert dict(pool.oldest()) == {"a": 1, "b": 1}
    pool.remove((held[0],))
    assert pool.add(request("c", 1))


def test_second_request_with_the_same_client_and_number_is_refused() -> None:
    pool = Mempool()
    first, second = request("a", 1, b"pay x"), request("a", 1, b"pay y")
    assert pool.add(first)
    assert not pool.add(first)
    assert not pool.add(second)
    assert first in pool
    assert second not in pool


@pytest.mark.parametrize("held_first", [True, False])
def test_pooled_request_is_not_selected_while_a_proposal_uses_its_number(held_first: bool) -> None:
    """A Byzantine client signed two operations with one number, and sent us this one."""
    pool = Mempool()
    ours, theirs = request("a", 1, b"pay x"), request("a", 1, b"pay y")
    if held_first:
        pool.add(ours)
    pool.mark_selected((theirs,))
    if not held_first:
        pool.add(ours)
    assert len(pool) == 0
    assert pool.select(5) == ()
    assert dict(pool.oldest()) == {"a": 1}  # it waits, so its deadline runs
    pool.remove((theirs,))
    assert dict(pool.oldest()) == {}
    assert ours not in pool


def test_releasing_the_selection_lets_pooled_requests_be_proposed_again() -> None:
    pool = filled(("a", 1), ("b", 1))
    assert len(pool.select(1)) == 1
    pool.mark_selected((request("b", 1), request("c", 1)))
    assert len(pool) == 0
    pool.release_selected()
    assert len(pool) == 2
    assert pool.add(request("c", 1))
    assert len(pool.select(5)) == 3


def test_pool_refuses_requests_that_the_ledger_would_reject() -> None:
    pool = Mempool(acceptable=lambda item: item.number > 3)
    assert not pool.add(request("a", 3))
    assert pool.add(request("a", 4))


@pytest.mark.parametrize("selected", [True, False])
def test_failed_forgery_leaves_the_clients_own_request_in_the_pool(selected: bool) -> None:
    """E_SIG leaves the number unused: the client's own request must still be ordered."""
    pool = Mempool(acceptable=lambda _item: True)
    own, forged = request("a", 1, b"mine"), request("a", 1, b"forged")
    pool.add(own)
    if selected:
        pool.mark_selected((forged,))
    pool.remove((forged,))
    assert dict(pool.oldest()) == {"a": 1}
    assert pool.select(5) == (own,)


def test_failed_forgery_does_not_block_a_later_request_with_its_number() -> None:
    pool = Mempool()
    forged, own = request("a", 1, b"forged"), request("a", 1, b"mine")
    pool.mark_selected((forged,))
    pool.remove((forged,))
    pool.add(own)
    assert pool.select(5) == (own,)


def test_pool_keeps_no_state_for_clients_without_requests() -> None:
    pool = Mempool()
    for number in range(100):
        item = request(f"client-{number}", 1)
        pool.add(item)
        pool.mark_selected((item, request(f"other-{number}", 1)))
        pool.remove((item, request(f"other-{number}", 1)))
    leftovers = (pool._queues, pool._ready, pool._digests, pool._proposed, pool._oldest)
    assert not any(leftovers)


def test_mapping_of_each_clients_oldest_request_number_is_read_only_and_stays_current() -> None:
    pool = Mempool()
    oldest = pool.oldest()
    pool.add(request("a", 5))
    assert oldest["a"] == 5
    with pytest.raises(TypeError):
        oldest["a"] = 6  # type: ignore[index]


CLIENTS = st.sampled_from(["a", "b", "c"])
REQUESTS = st.builds(request, CLIENTS, st.integers(1, 6), st.sampled_from([b"x", b"y"]))
BATCHES = st.lists(REQUESTS, max_size=4).map(tuple)


class MempoolModel(RuleBasedStateMachine):
    """Compares the mempool with a naive model made of plain lists."""

    PER_CLIENT, TOTAL = 4, 9

    def __init__(self) -> None:
        super().__init__()
        self.done: set[tuple[str, int]] = set()
        acceptable: Callable[[Request], bool] = lambda item: (  # noqa: E731
            (item.sender, item.number) not in self.done
        )
        self.pool = Mempool(acceptable, self.PER_CLIENT, self.TOTAL)
        self.waiting: list[Request] = []
        self.selected: set[tuple[str, int]] = set()
        self.last = ""

    def fresh(self) -> list[Request]:
        return [r for r in self.waiting if (r.sender, r.number) not in self.selected]

    @rule(item=REQUESTS)
    def add(self, item: Request) -> None:
        key = (item.sender, item.number)
        room = len(self.waiting) < self.TOTAL
        own = [r.number for r in self.waiting if r.sender == item.sender]
        wanted = (
            key not in self.done and item.number not in own and len(own) < self.PER_CLIENT and room
        )
        assert self.pool.add(item) == wanted
        if wanted:
            self.waiting.append(item)

    @rule(limit=st.integers(0, 5))
    def select(self, limit: int) -> None:
        wanted = []
        while len(wanted) < limit and self.fresh():
            clients = sorted({r.sender for r in self.fresh()})
            client = next((c for c in clients if c > self.last), clients[0])
            mine = [r for r in self.fresh() if r.sender == client]
            chosen = min(mine, key=lambda r: r.number)
            wanted.append(chosen)
            self.selected.add((chosen.sender, chosen.number))
            self.last = client
        assert self.pool.select(limit) == tuple(wanted)

    @rule(batch=BATCHES)
    def mark_selected(self, batch: tuple[Request, ...]) -> None:
        self.pool.mark_selected(batch)
        self.selected.update((r.sender, r.number) for r in batch)

    @rule()
    def release_selected(self) -> None:
        self.pool.release_selected()
        self.selected.clear()

    @rule(batch=BATCHES)
    def executed(self, batch: tuple[Request, ...]) -> None:
        keys = {(r.sender, r.number) for r in batch}
        self.done |= keys
        self.pool.remove(batch)
        self.waiting = [r for r in self.waiting if (r.sender, r.number) not in keys]
        self.selected -= keys

    @rule(batch=BATCHES)
    def failed_in_the_envelope(self, batch: tuple[Request, ...]) -> None:
        """Ordered but the number stays unused: only the very same requests go."""
        self.pool.remove(batch)
        digests = {r.digest for r in batch}
        self.waiting = [r for r in self.waiting if r.digest not in digests]
        self.selected -= {(r.sender, r.number) for r in batch}

    @precondition(lambda self: self.waiting)
    @rule(data=st.data())
    def execute_what_waits(self, data: st.DataObject) -> None:
        self.executed((data.draw(st.sampled_from(self.waiting)),))

    @invariant()
    def agrees(self) -> None:
        assert len(self.pool) == len(self.fresh())
        assert self.pool.waiting == len(self.waiting)
        assert all(item in self.pool for item in self.waiting)
        oldest: dict[str, int] = {}
        for item in self.waiting:
            oldest[item.sender] = min(item.number, oldest.get(item.sender, item.number))
        assert dict(self.pool.oldest()) == oldest


TestMempoolModel = pytest.mark.slow(MempoolModel.TestCase)
TestMempoolModel.settings = settings(
    max_examples=sized(50, 150), stateful_step_count=30, deadline=None
)


@pytest.mark.parametrize(("count", "limit"), [(2, ""), (3, "block_max_txs")])
def test_block_is_full_once_it_has_the_maximum_number_of_requests(count: int, limit: str) -> None:
    requests = [request("a", number) for number in range(count)]
    assert reached_limit_name(Parameters(block_max_txs=3), requests) == limit
