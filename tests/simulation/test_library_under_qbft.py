"""Shipped scenarios under QBFT, with the exceptions listed in ``by_nature``."""

from __future__ import annotations

import pytest

from chainsim.runs.build import build
from scenarios import loader
from tests.cases import sized, slow_if
from tests.simulation.by_nature import EVERYWHERE, SOMEWHERE
from tests.simulation.test_library import NAMES, SLOW
from tools.acceptance.scenarios import FAST

SAMPLE = (
    "quick",
    "primary-crash",
    "partition-heal",
    "all-restart",
    "equivocating-primary",
    "add-and-remove-validator",
    "late-joiner",
    "coupon-day-partition",
)
"""The scenarios that ``make test`` runs under QBFT."""
LONG = sized((*SLOW, "sovereign-day", "overseas-retail-bond"), ())
"""The scenarios that only acceptance runs under QBFT."""
CASES = [name for name in NAMES if name not in LONG]


@pytest.mark.parametrize("name", slow_if(lambda name: name not in SAMPLE, CASES))
def test_shipped_scenarios_miss_only_the_listed_expectations_under_qbft(name: str) -> None:
    scenario = loader.load(name, FAST)
    if scenario.consensus.protocol != "qbft":  # the preset besu is QBFT already
        scenario = loader.load(name, (*FAST, "consensus.protocol=qbft"))
    rows = build(scenario, memoise=True).run().expectations
    missed = {row.name for row in rows if not row.ok}
    assert missed - set(EVERYWHERE) == set(SOMEWHERE.get(name, {}))
