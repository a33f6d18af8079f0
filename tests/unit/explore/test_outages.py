"""Drawn power cuts during file compaction."""

from typing import Any

import msgspec
import pytest

from chainsim.explore.generate.faults.patterns import OFTEN
from chainsim.explore.generate.model import FaultModel
from chainsim.explore.generate.strategies.timed import random
from chainsim.runs.build import build
from chainsim.simulation.devices.disk import Disk
from chainsim.trace.recorder import Recorder
from consensus.effects import Compact
from tests.cases import sized
from tests.unit.explore.support import shipped_base, shipped_draw

pytestmark = pytest.mark.slow


def test_some_seeds_combine_power_cuts_torn_writes_and_frequent_compaction() -> None:
    drawn = [shipped_draw("random", seed) for seed in range(sized(100, 300))]
    with_outages = [s for s in drawn if s.disk.rewrite_after == OFTEN]
    assert 5 / 300 <= len(with_outages) / len(drawn) <= 40 / 300
    for scenario in with_outages:
        kinds = [fault.kind for fault in scenario.faults]
        assert "torn-write" in kinds
        assert kinds.count("power-loss") >= 2


def test_fault_model_without_power_loss_generates_no_power_outages() -> None:
    base = shipped_base()
    model = FaultModel(kinds=("torn-write", "crash"))
    assert all(random(base, model, s).disk.rewrite_after != OFTEN for s in range(sized(100, 300)))


@pytest.mark.parametrize(("after", "least"), [(512, 0), (OFTEN, 4)])
def test_a_short_run_compacts_the_block_file_only_if_the_rewrite_threshold_is_low(
    after: int, least: int, monkeypatch: pytest.MonkeyPatch
) -> None:
    """With the default a run of the base is too short for it: no sweep would ever see one."""
    seen = 0
    original = Disk.append

    def append(self: Disk, write: Any) -> None:
        nonlocal seen
        seen += isinstance(write, Compact) and write.area == "blocks"
        original(self, write)

    monkeypatch.setattr(Disk, "append", append)
    base = shipped_base()
    disk = msgspec.structs.replace(base.disk, rewrite_after=after)
    build(msgspec.structs.replace(base, disk=disk), Recorder()).run()
    assert seen >= least
    assert bool(seen) == bool(least)
