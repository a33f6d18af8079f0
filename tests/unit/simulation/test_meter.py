"""Resource measurements, compared with arithmetic."""

import pytest

from chainsim.runs.build import build
from chainsim.simulation import world
from chainsim.simulation.meter import Meter
from chainsim.trace.records import Persisted
from consensus.effects import Broadcast, Compute, Persist
from scenarios.loader import load_text
from tests.unit.explore.both_ways import BUSY
from tests.unit.simulation.dummies import MS, SECOND, Stage, links, on_boot, ping, prices


def test_busy_shares_and_link_wait_equal_the_cost_of_the_work():
    message = ping("a")
    work = on_boot(Compute(signatures=3), Persist("log", 1), Broadcast(("b", "c"), message))
    stage = Stage(
        "abc",
        {"a": work},
        cpu=prices(sign=MS),
        fsync_us=MS,
        network=links(bandwidth=8_000_000),
    )
    synced = stage.listen(Persisted)
    stage.world.run(SECOND)
    cpu, link, disk = stage.world.resources()[:3]
    assert cpu.busy_ppm == 3 * MS
    assert (link.busy_ppm, link.max_wait_us) == (2 * message.wire_size, message.wire_size)
    assert disk.busy_ppm == synced[0].at_us - 3 * MS


@pytest.mark.parametrize(("crash", "busy_us"), [(True, 4 * MS), (False, 10 * MS)])
def test_a_crash_cancels_cpu_work_and_a_pause_defers_it(crash, busy_us):
    stage = Stage("a", on_boot(Compute(signatures=10)), cpu=prices(sign=MS))
    host = stage.world.hosts[1]
    stage.world.run(4 * MS)
    if crash:
        host.kill(4 * MS, "synced")
    else:
        host.pause(4 * MS)
        stage.world.run(50 * MS)
        host.resume(50 * MS)
    stage.world.run(SECOND)
    assert stage.world.resources()[0].busy_ppm == busy_us


def test_merged_windows_average_busy_time_and_keep_the_longest_wait():
    meter = Meter("a", "cpu", 100, [].append)
    for i in range(64):
        meter.work(100 * i, 100 * i, 100 * i + i)
        meter.wait(100 * i, 99 * i, 100 * i, "cpu")
    use = meter.read(6400)
    assert use.busy_series_ppm == tuple(5000 * (4 * i + 1) for i in range(32))
    assert use.wait_series_us == tuple(range(1, 64, 2))


@pytest.mark.parametrize(("cost", "count", "saturated"), [(250, 4, 1000), (333, 3, 0), (249, 8, 0)])
def test_a_resource_is_saturated_only_after_a_timeout_of_work_and_a_quarter_timeout_of_delay(
    cost, count, saturated
):
    meter = Meter("a", "cpu", 1000, [].append)
    for at in range(0, cost * count, cost):
        meter.work(at, at, at + cost)
    assert meter.read(5000).saturated_us == saturated


@pytest.mark.parametrize(("break_us", "saturated"), [(599, 3000), (600, 0)])
def test_breaks_shorter_than_the_delay_do_not_end_a_saturation_and_are_not_counted(
    break_us, saturated
):
    meter = Meter("a", "disk", 1000, [].append)
    for at in range(0, 5 * (600 + break_us), 600 + break_us):
        meter.work(at, at, at + 600)
    assert meter.read(8000).saturated_us == saturated
    for at in (8000, 8100):
        meter.work(at, at, at + 1)
    assert meter.read(9000).saturated_us == saturated


@pytest.mark.slow
@pytest.mark.parametrize("verify", ["150us", "5ms"])
def test_fast_and_plain_paths_measure_equal_resource_use(verify, monkeypatch):
    monkeypatch.setattr(world, "MIN_LOOK_AHEAD_NODES", 1)
    scenario = load_text(BUSY.format(seed=1, n=4, verify=verify), "busy")
    fast, plain = build(scenario), build(scenario)
    plain.world.plain = True
    assert fast.run().resources == plain.run().resources
    assert fast.world.validators[0].inbox is not None
