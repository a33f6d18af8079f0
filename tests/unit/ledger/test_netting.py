"""Gridlock resolution against brute force."""

from itertools import product

import pytest

from nodes.ledger.queues.netting import resolve
from nodes.ledger.values.market_records import Lot
from scenarios.support.rng import Stream

pytestmark = pytest.mark.slow


def feasible_sets(lots: list[Lot], free: dict[tuple[str, str], int]) -> list[set[int]]:
    """Every choice of a prefix of each payer's queue that leaves no balance below zero."""
    queues = [[i for i, lot in enumerate(lots) if (lot.source, lot.asset) == it] for it in free]
    found = []
    for lengths in product(*(range(len(queue) + 1) for queue in queues)):
        chosen = {i for queue, length in zip(queues, lengths, strict=True) for i in queue[:length]}
        balances = dict(free)
        for lot in (lots[i] for i in chosen):
            balances[lot.source, lot.asset] -= lot.amount
            balances[lot.target, lot.asset] += lot.amount
        if min(balances.values()) >= 0:
            found.append(chosen)
    return found


def test_netting_of_random_queues_settles_the_largest_feasible_set_of_payments() -> None:
    stream, partial = Stream(1, "queues"), 0
    for _ in range(1_000):
        accounts = "abcde"[: stream.between(2, 5)]
        assets = stream.pick([["PKR"], ["PKR"], ["PKR", "USD"]])
        free = {holding: stream.below(6) for holding in product(accounts, assets)}
        lots = [
            Lot(*stream.sample(accounts, 2), stream.pick(assets), stream.between(1, 9))
            for _ in range(stream.between(1, 11))
        ]
        settled, feasible = set(resolve(lots, free)), feasible_sets(lots, free)
        assert settled in feasible, (lots, free)
        assert all(other <= settled for other in feasible), (lots, free)
        partial += 0 < len(settled) < len(lots)
    assert partial > 300


def test_cycle_of_unfunded_payments_settles_completely_or_not_at_all() -> None:
    ring = [Lot(str(i), str((i + 1) % 5_000), "PKR", 7) for i in range(5_000)]
    free = {(lot.source, "PKR"): 0 for lot in ring}
    assert len(resolve(ring, free)) == len(ring)
    assert resolve(ring[:-1], free) == []
