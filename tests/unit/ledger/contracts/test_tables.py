"""A contract's table behaves like a sorted dict, and its length and first row cost no scan."""

from unittest import mock

import pytest

from chainsim.contracts import Contract, Table
from nodes.ledger.context import TxContext
from nodes.ledger.contracts.program import ContractProgram
from scenarios.support.rng import Stream
from tests.unit.ledger.contracts.market import Market


class Shelf(Contract):
    rows = Table(int)


SHELF = ContractProgram(Shelf, "shelf", {})


@pytest.mark.parametrize("seed", range(5))
def test_length_and_first_row_follow_writes_across_calls_and_blocks(seed: int) -> None:
    random, ledger = Stream(seed, "table"), Market(SHELF).ledger
    committed: dict[int, int] = {}
    for _ in range(10):
        block = ledger.reader().block
        for _ in range(5):
            ctx, expected = TxContext(block, None), dict(committed)
            shelf = SHELF.instance(ctx)
            for value in range(10):
                if expected and random.below(100) < 45:
                    key = random.pick([min(expected), *expected])
                    del shelf.rows[key], expected[key]
                else:
                    key = random.below(8)
                    shelf.rows[key] = expected[key] = value
                if random.below(100) < 60:
                    first = expected[min(expected)] if expected else None
                    assert (len(shelf.rows), shelf.rows.first()) == (len(expected), first)
                    assert bool(shelf.rows) == bool(expected)
            assert list(shelf.rows.items()) == sorted(expected.items())
            if random.below(100) < 70:  # Otherwise the call is refused.
                ctx.commit()
                committed = expected
        block.state.apply(block.changes)


def test_emptying_a_table_from_its_front_reads_each_row_a_few_times() -> None:
    shelf, count = SHELF.instance(Market(SHELF).ledger.reader()), 200
    for key in range(count):
        shelf.rows[key] = key
    with mock.patch.object(TxContext, "get", autospec=True, side_effect=TxContext.get) as get:
        while len(shelf.rows):
            del shelf.rows[shelf.rows.first()]
    assert get.call_count <= 5 * count


def test_keys_values_and_reversed_follow_the_order_of_the_keys() -> None:
    shelf = SHELF.instance(TxContext(Market(SHELF).ledger.reader().block, None))
    rows = {5: 50, 0: 70, 1: 10}
    for key, row in rows.items():
        shelf.rows[key] = row
    assert (shelf.rows.keys(), shelf.rows.values()) == ([0, 1, 5], [70, 10, 50])
    assert list(reversed(shelf.rows)) == [50, 10, 70]
    assert dict(shelf.rows) == rows
