"""The finality of the shipped ``programme`` measures the network, not the length of its steps."""

import pytest

pytestmark = pytest.mark.slow


def test_no_transaction_of_the_programme_takes_a_second_without_faults(shipped_run) -> None:
    assert shipped_run("programme").finality_us.max < 1_000_000
