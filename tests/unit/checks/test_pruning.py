"""Pruning frees the memory of checks without changing a verdict."""

import msgspec
import pytest

from chainsim.benchmark.network import STEADY, steady
from chainsim.checks.pruning import HeightPruner
from chainsim.runs.build import Simulation, build
from chainsim.trace.records import Executed
from consensus.protocol import Parameters
from nodes.validator import BLOCKS_KEPT
from scenarios import loader

pytestmark = pytest.mark.slow

BLOCKS = 400


def ran() -> tuple[Simulation, list[str]]:
    simulation = build(steady(4, BLOCKS), memoise=True)
    return simulation, [f"{check.name}: {check.detail}" for check in simulation.run().checks]


def remembered(simulation: Simulation) -> int:
    """The total number of entries in the tables of all checks."""
    tables = (table for check in simulation.suite.checks for table in vars(check).values())
    return sum(len(table) for table in tables if isinstance(table, dict | set))


def test_pruning_halves_the_memory_of_checks_and_keeps_their_verdicts(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(HeightPruner.__init__, "__defaults__", (1 << 62,))
    everything, whole = ran()
    monkeypatch.setattr(HeightPruner.__init__, "__defaults__", (20,))
    forgetful, short = ran()
    assert short == whole
    assert remembered(forgetful) < remembered(everything) // 2


def test_a_stalled_validator_prevents_pruning_of_its_heights() -> None:
    forgotten: list[int] = []
    behind = HeightPruner(("a", "b"), Parameters(window=4), forgotten.append, every=10)
    executed = Executed(0, "a", 1, b"", b"", b"", b"", 0, False)
    for height in range(1, 401):
        behind.on_record(msgspec.structs.replace(executed, sequence=height))
    assert forgotten == [], "b may still execute the first block"
    behind.on_record(msgspec.structs.replace(executed, node="b", sequence=300))
    behind.on_record(msgspec.structs.replace(executed, node="c", sequence=1))
    behind.on_record(msgspec.structs.replace(executed, sequence=410))
    assert forgotten == [300 - 2 * BLOCKS_KEPT]


ROT = """
[[faults]]
kind = "bit-rot"
node = "v2"
area = "blocks"
records = 1000
at = "26s"

[[faults]]
kind = "isolate"
node = "v2"
at = "26050ms"

[[faults]]
kind = "restart"
node = "v2"
at = "26100ms"
"""


def test_a_validator_that_ends_below_the_pruned_height_raises_no_safety_alarm(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(HeightPruner.__init__, "__defaults__", (20,))
    text = STEADY.format(n=4, signatures="fast", rate=10, stop="26.1", duration="26.5")
    result = build(loader.load_text(text + ROT)).run()
    assert result.end.nodes["v2"].executed < 50
    assert [
        check.name for check in result.checks if not check.ok and check.kind != "liveness"
    ] == []
