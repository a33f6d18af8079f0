"""Work that outlasts a fault which slows it is finished at normal speed."""

import pytest

from chainsim.simulation.devices.slowdown import finish_us
from scenarios.support.rng import PPM
from tests.simulation.figures.service_runs import SECOND, impaired, run

pytestmark = pytest.mark.slow


def test_each_fault_stops_slowing_the_work_at_its_own_end():
    recoveries = ((100, 5 * PPM), (200, 2 * PPM))
    assert finish_us(90, recoveries) == 90
    # Of 100 us of work, 10 are done by the first end and 50 more by the second.
    assert finish_us(1000, recoveries) == 240


@pytest.mark.parametrize(("kind", "cores"), [("slow", 1), ("slow", 4), ("slow-fsync", 1)])
def test_service_resumes_when_the_faults_end(kind, cores):
    fault = f'{{ kind = "{kind}", nodes = ["v0", "v1"], factor = 500, at = "1s", for = "1s" }}'
    summary = run(f"{fault}, {fault}", f"cpu.cores = {cores}", stop="3s")
    assert [period for period in impaired(summary) if period.until_us > 3 * SECOND] == []
    assert summary.view_changes_attempted == 0
