"""Every shipped scenario meets its expectations under one seed; ``make scenarios`` runs more."""

from __future__ import annotations

import pytest

from scenarios import loader
from tests.cases import slow_if
from tools.acceptance.scenarios import FAST, play

SEED = 4
LONG = ("crash-while-paying-10000", "lossy-100-validators")
"""Ten seconds of CPU and more: the first has tests of its own, ``make scenarios`` runs both."""
NAMES = [name for name in loader.shipped() if name not in LONG]
SLOW = (
    "checkpoint-lag-state-transfer",
    "delayed-proposals",
    "failing-disks",
    "flooding-client",
    "forced-view-changes",
    "state-transfer-source-lies",
)
"""About a second of CPU and more. The flagship scenario is as long, but stays in ``make test``."""


@pytest.mark.parametrize("name", slow_if(lambda name: name in SLOW, NAMES))
def test_every_shipped_scenario_meets_its_expectations(name: str) -> None:
    outcome = play(name, SEED, FAST)
    assert outcome["exit_code"] == 0, outcome["why"]
    assert not outcome["missed"]
