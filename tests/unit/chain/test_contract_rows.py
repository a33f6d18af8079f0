"""The columns and names under which contracts' tables are exported."""

from decimal import Decimal

import pytest

from chainsim.chain.browse.contract_rows import MAX_COLUMNS, flat_table
from chainsim.chain.browse.values import ContractRow
from chainsim.chain.derived_table import distinct_name

USD = {"amount": "-1.50", "asset": "USD"}


@pytest.mark.parametrize(
    ("rows", "expected"),
    [
        ({"7": True}, {"key": ["7"], "value": ["true"]}),
        ({1: "007", 2: "8"}, {"key": [1, 2], "value": ["007", "8"]}),
        ({(1, "a"): 0, 2: 0}, {"key": [1, 2], "key 2": ["a", None], "value": [0, 0]}),
        ({1: USD}, {"key": [1], "amount": [Decimal("-1.5")], "asset": ["USD"]}),
        ({1: {"key": 2}}, {"key": [1], "value.key": [2]}),
        ({1: ["a", 2]}, {"key": [1], "value 1": ["a"], "value 2": [2]}),
        ({1: [], 2: [3]}, {"key": [1, 2], "value": ["[]", "[3]"]}),
        (
            {1: {"debt": None}, 2: {"debt": {"number": 4}}},
            {"key": [1, 2], "debt.number": [None, 4]},
        ),
    ],
)
def test_each_field_of_a_row_gets_a_column(rows, expected):
    header, lines = flat_table([ContractRow(*row) for row in rows.items()])
    assert dict(zip(header, map(list, zip(*lines, strict=True)), strict=True)) == expected


def test_dicts_whose_keys_are_data_stay_in_one_column():
    header, lines = flat_table([ContractRow(n, {f"p{n}": 1}) for n in range(MAX_COLUMNS + 1)])
    assert (header, lines[0]) == (("key", "value"), (0, '{"p0":1}'))


def test_names_fit_and_differ_in_more_than_their_case():
    wanted, taken = (
        ("a.Bids", "a.bids", "a/b.c:d", "long.name-one.rows", "long.name-two.rows"),
        set(),
    )
    names = [distinct_name(name, taken, 11) for name in wanted]
    assert names == ["a.Bids", "a.bids~2", "a_b.c_d", "long.~.rows", "long~rows~2"]
