"""The advice on a load test of the preset ``besu`` with the default cost of a transaction."""

from __future__ import annotations

from pathlib import Path

import pytest

from scenarios.loader import load
from scenarios.loading.stage4_warn.besu_costs import BESU_EXECUTE
from scenarios.values.units import parse_duration

BESU, LOAD_TEST = "consensus.protocol=besu", "--rate=100"
VALIDATION = Path(__file__).parents[3] / "docs/examples/validation"


@pytest.mark.parametrize(
    ("overrides", "is_advised"),
    [
        ((BESU, LOAD_TEST), True),
        ((BESU, "--duration=5s"), True),
        ((BESU, LOAD_TEST, "cpu.sign=1ms"), True),
        ((BESU,), False),
        (("consensus.protocol=qbft", LOAD_TEST), False),
        ((BESU, LOAD_TEST, "cpu.execute=1ms"), False),
        ((BESU, LOAD_TEST, "validators[0].cpu.execute=1ms"), False),
    ],
)
def test_only_a_load_test_of_besu_with_the_default_cost_gets_advice(overrides, is_advised) -> None:
    reported: list[object] = []
    load("sandbox", overrides, report=reported.append)
    assert sum(f"cpu.execute={BESU_EXECUTE}" in str(text) for text in reported) == is_advised


@pytest.mark.parametrize("name", ["besu-caliper", "besu-wiki-fitted"])
def test_advised_cost_is_the_one_that_the_manual_validates(name: str) -> None:
    assert load(str(VALIDATION / f"{name}.toml")).cpu.execute == parse_duration(BESU_EXECUTE)
