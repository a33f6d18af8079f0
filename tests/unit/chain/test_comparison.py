"""A difference between stored rows and the right ones names its row."""

import pytest

from chainsim.chain.comparison import row_difference


@pytest.mark.parametrize(("reference", "place"), [("b", "reference b"), ("", "row 2")])
def test_a_row_is_named_by_its_keys_or_else_by_its_number(reference, place):
    stored, right = [("a", 5), (reference, 1)], [("a", 5), (reference, 7)]
    difference = row_difference("settlements", ("reference", "amount"), stored, right)
    assert difference == f"settlements.amount ({place}) is 1, but should be 7"
