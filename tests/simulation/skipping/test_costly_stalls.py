"""A stall under a Byzantine fault is skipped within the first hour, once it has become costly."""

import pytest

from chainsim.runs.assembly import settings
from chainsim.runs.build import build
from chainsim.runs.legacy import RELEASES
from scenarios.loader import load_text
from scenarios.schema import Scenario
from tests.cases import sized

pytestmark = pytest.mark.slow

LONG_STALL = 1_000
SCENARIO = """
schema = 6
name = "halt"
calendar.day = "20s"
duration = "1h"
ends_with_work = true
validators = 4
network.jitter = 0
expect = {{ safety = "ignore", liveness = "ignore" }}
consensus = {{ protocol = "{protocol}", signatures = "fast" }}
workload = [{{ kind = "transfers", arrivals = "even", rate = "1/s", start = "11s", stop = "13s" }}]
[[faults]]
kind = "byzantine"
behaviour = "silent"
nodes = ["v1", "v2"]
at = "10s"
for = "{length}"
"""


@pytest.fixture(autouse=True)
def _lower_limit(monkeypatch):
    monkeypatch.setattr(settings, "LONG_STALL_MESSAGES", LONG_STALL)


def halted(length: str, protocol: str = "pbft") -> Scenario:
    return load_text(SCENARIO.format(protocol=protocol, length=length))


@pytest.mark.parametrize("protocol", ["pbft", *sized([], ["qbft"])])
def test_a_costly_halt_is_skipped_with_the_results_that_0_18_simulates(protocol) -> None:
    given = halted(sized("25m", "50m"), protocol)
    fast, slow = build(given), build(given, legacy=RELEASES["0.18.0"])
    skipped, simulated = fast.run(), slow.run()
    sent = sum(simulated.messages.sent.values())
    assert slow.world.network.skipped < LONG_STALL
    assert sum(skipped.messages.sent.values()) - fast.world.network.skipped < sent / 6
    assert skipped.measures.tables.requests.rows == simulated.measures.tables.requests.rows
    assert skipped.measures.history.views_entered == simulated.measures.history.views_entered


def test_a_brief_halt_keeps_its_digest() -> None:
    given = halted("100s")
    assert build(given).run().digest == build(given, legacy=RELEASES["0.18.0"]).run().digest
