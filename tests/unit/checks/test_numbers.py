"""The compact set of request numbers."""

import pytest
from hypothesis import given
from hypothesis import strategies as st

from chainsim.checks.results import Numbers

pytestmark = pytest.mark.slow


@given(st.lists(st.integers(-2, 30) | st.just(1 << 70), max_size=60))
def test_compact_number_set_behaves_like_a_builtin_set(added: list[int]) -> None:
    numbers, plain = Numbers(), set()
    for number in added:
        assert numbers.add(number) == (number not in plain)
        plain.add(number)
    assert len(numbers) == len(plain)
    assert all((number in numbers) == (number in plain) for number in range(-3, 33))


def test_contiguous_numbers_are_not_stored_individually() -> None:
    numbers = Numbers()
    for number in (2, 4, 3, 1, *range(5, 1_000)):
        numbers.add(number)
    assert len(numbers) == 999
    assert not numbers._beyond_gap
