"""The escapes and outages reported for generated days agree with their chains and traces."""

import pytest

from tests.cases import sized
from tests.properties.order_days import examine

pytestmark = pytest.mark.slow

SEEDS = sized((0, 1, 2, 3, 70_094), range(71_000, 71_200))
"""In the last of the sample, a payment shares the order's instant."""


def test_escaped_value_and_outages_agree_with_the_chains_of_generated_days():
    days = {seed: examine(seed) for seed in SEEDS}
    assert {seed: day.broken for seed, day in days.items() if day.broken} == {}
    assert {day.escaped > 0 for day in days.values()} == {False, True}
    assert any(day.outages for day in days.values())
