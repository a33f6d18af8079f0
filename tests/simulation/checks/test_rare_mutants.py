"""Minimal scenarios for mutants that need a rare interleaving, and otherwise a long sweep."""

import msgspec
import pytest

from chainsim.explore.mutants import Planted, planted
from chainsim.explore.sweep.outcome import run_scenario
from scenarios.loader import load_text
from scenarios.schema import Scenario

pytestmark = pytest.mark.slow

BASE = """
schema = 6
name = "rare"
calendar.day = "20s"
seed = 1
duration = "20s"
validators = 4
[consensus]
block_max_txs = 3
block_interval = "50ms"
checkpoint_interval = 4
window = 8
request_timeout = "300ms"
view_change_timeout = "300ms"
status_interval = "200ms"
signatures = "fast"
[network]
latency = { kind = "uniform", low = "2ms", high = "30ms" }
[disk]
fsync = "1ms"
[genesis]
include = "cash"
[[workload]]
kind = "transfers"
arrivals = "even"
rate = "80/s"
start = "50ms"
stop = "100ms"
"""

POWER_CUT = """
[[faults]]
kind = "power-loss"
for = "420ms"
nodes = ["v1"]
boundary = "written"
when = { event = "prepared" }
[[faults]]
kind = "isolate"
node = "v0"
at = "200ms"
for = "1s"
"""
"""v1 loses power before its certificate is durable; then the primary is isolated."""

TWO_LEFT = """
[[faults]]
kind = "mangle"
type = "request"
drop = true
at = "10ms"
for = "300ms"
[[faults]]
kind = "mangle"
type = ["commit", "certified-batch"]
to = ["v0", "v2"]
drop = true
at = "10ms"
for = "1500ms"
"""
"""Two validators miss the decision on delayed requests and start a view change."""

TWO_PREPARED = """
[[faults]]
kind = "byzantine"
node = "v2"
behaviour = "equivocate"
[[faults]]
kind = "mangle"
view = 0
type = "prepare"
to = ["v0", "v1", "v3"]
drop = true
at = "10ms"
for = "900ms"
[[faults]]
kind = "mangle"
view = 1
to = "v2"
drop = true
at = "10ms"
for = "900ms"
[[faults]]
kind = "mangle"
type = "commit"
drop = true
at = "10ms"
for = "900ms"
"""
"""Only v2 prepares a batch in view 0; the others prepare a different one in view 1."""

FINDS = {
    9: (TWO_PREPARED, "agreement"),
    19: (TWO_LEFT, "liveness"),
    22: (POWER_CUT, "remembered-commits"),
}


SEEDS = range(30)


def _scenario(faults: str, seed: int) -> Scenario:
    return msgspec.structs.replace(load_text(BASE + faults), seed=seed)


@pytest.mark.parametrize("number", sorted(FINDS))
def test_a_rare_mutant_is_detected_by_its_minimal_scenario(number: int) -> None:
    faults, check = FINDS[number]
    for seed in SEEDS:
        scenario = _scenario(faults, seed)
        with planted(Planted("tests.mutants", number)):
            found = run_scenario(scenario).found
        if check in {each.check for each in found}:
            assert run_scenario(scenario).found == ()
            return
    pytest.fail(f"not found in {len(SEEDS)} seeds")
