"""Shipped scenarios under QBFT, with the exceptions listed in ``by_nature``."""

import pytest

from chainsim.runs.build import build
from chainsim.runs.follow_ups.needs import for_expectations
from scenarios import loader
from tests.cases import sized
from tests.simulation.shipped.by_nature import EVERYWHERE, SOMEWHERE
from tests.simulation.shipped.library import NAMES
from tools.acceptance.scenarios import FAST

pytestmark = pytest.mark.slow

SAMPLE = (
    "add-and-remove-validator",
    "amnesia-beyond-f",
    "clocks-apart",
    "coalition-forks",
    "future-flood",
    "key-rotation",
    "late-joiner",
    "mangled-messages",
    "ministry-censors-bids",
    "observer-follows",
)
"""Other files try crashes, partitions and equivocation under QBFT. The rules of the market don't
depend on the protocol."""


@pytest.mark.parametrize("name", sized(SAMPLE, NAMES))
def test_shipped_scenarios_miss_only_the_listed_expectations_under_qbft(name: str) -> None:
    scenario = loader.load(name, FAST)
    if scenario.consensus.protocol != "qbft":  # the preset besu is QBFT already
        scenario = loader.load(name, (*FAST, "consensus.protocol=qbft"))
    rows = build(scenario, memoise=True, needs=for_expectations(scenario)).run().expectations
    missed = {row.name for row in rows if not row.ok}
    assert missed - set(EVERYWHERE) == set(SOMEWHERE.get(name, {}))
