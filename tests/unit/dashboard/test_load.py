"""The opening view shows the load, tells an overload in time, and lets the user change the rate."""

import re

import pytest

from chainsim.dashboard.app import App
from chainsim.dashboard.model.load import Load, LoadLog
from chainsim.dashboard.model.vitals import Flow, Health, network_of, speed_health
from scenarios.loader import load, load_text
from scenarios.plan.submissions import plan_of
from tests.unit.dashboard.support import (
    FAST,
    TEXT,
    arrive,
    cause,
    finish,
    paused,
    press,
    screen,
    until,
    unwatched,
)

SECOND = 1_000_000
PER_SECOND = 3_600
STEP_US = 10_000


def test_a_backlog_after_an_idle_time_grows_only_from_its_first_arrival() -> None:
    log = LoadLog()
    log.arrived_us.append(0)
    log.leave(STEP_US)
    for at_us in range(5 * SECOND, 10 * SECOND, STEP_US):
        log.arrived_us.append(at_us)
        if at_us % SECOND == SECOND // 2:
            log.leave(at_us)
    assert log.load(10 * SECOND, 0, from_us=0, excused=0).growing_since_us == 5 * SECOND


def queue(rates: list[int], capacity: int, interval_us: int, latency_us: int) -> dict[int, Load]:
    """The load on a model network over time. It is offered each of ``rates`` for a second, and each
    block serves as many of the requests that are ``latency_us`` old as ``capacity`` allows."""
    log, loads, offered = LoadLog(), {}, 0
    for now_us in range(0, len(rates) * SECOND, STEP_US):
        offered += rates[now_us // SECOND] * STEP_US
        log.arrived_us.extend([now_us] * (offered // SECOND - len(log.arrived_us)))
        if not now_us % interval_us:
            for arrived_us in log.arrived_us[len(log.left_us) :][
                : capacity * interval_us // SECOND
            ]:
                if arrived_us <= now_us - latency_us:
                    log.final_us.append(now_us)
                    log.leave(now_us)
        loads[now_us] = log.load(now_us, interval_us, from_us=0, excused=0)
    return loads


@pytest.mark.parametrize(
    ("interval_us", "window_us"), [(100_000, 2 * SECOND), (SECOND, 3 * SECOND)]
)
def test_a_backlog_counts_after_two_seconds_and_three_block_intervals(interval_us, window_us):
    loads = queue([50] * 3 + [400] * 6, 100, interval_us, 50_000)
    first_us = min(at_us for at_us, each in loads.items() if each.growing_since_us is not None)
    assert 0 <= first_us - 3 * SECOND - window_us <= interval_us + 250_000
    assert all(each.growing_since_us for at_us, each in loads.items() if at_us > first_us)
    assert loads[8_500_000][:2] == (400 * PER_SECOND, 100 * PER_SECOND)


@pytest.mark.parametrize("interval_us", [100_000, SECOND])
@pytest.mark.parametrize(
    "rates", [[1, 1, *[900] * 6], list(range(0, 900, 100)), [1, 1, 1_800, *[1] * 5]]
)
def test_a_step_ramp_or_burst_that_the_network_serves_is_no_growth(rates, interval_us) -> None:
    loads = queue(rates, 1_000, interval_us, 600_000)
    assert {each.growing_since_us for each in loads.values()} == {None}


@pytest.mark.slow
def test_a_spike_turns_the_tiles_and_has_the_same_rates_at_any_width() -> None:
    app = paused(load("spike", FAST), 7 * SECOND)
    assert speed_health(app.scene()).flow is Flow.FLOWING
    until(app.run, 10 * SECOND)
    scene, texts = app.scene(), [screen(app, 80, 24), screen(app, 200, 48)]
    assert (speed_health(scene).flow, network_of(scene).health) == (
        Flow.OVERLOADED,
        Health.DEGRADED,
    )
    offered, served = (round(rate / PER_SECOND) for rate in scene.load[:2])
    assert 20 <= served <= 25 < 45 <= offered <= 60
    backlog = sum(row.open for row in app.run.simulation.measurement.log.rows.values())
    figures = f"{offered}/s offered, {served}/s served, {backlog} requests waiting"
    for text in texts:
        assert cause(text) == f"The ledger is overloaded: {figures}."
        shown = re.findall(r"│ +(?:requests offered|requests served|backlog) +(\d+)", text)
        assert list(map(int, shown)) == [offered, served, backlog]


@pytest.mark.slow
def test_the_backlog_of_a_party_that_is_down_is_no_overload() -> None:
    settings = ["workload[0].rate=30/s", "faults=['crash node=bank-a at=1s for=4s']"]
    app = paused(load("sandbox", [*FAST, *settings]), 0)
    for at_us in range(3 * SECOND, 5_500_000, 50_000):
        until(app.run, at_us)
        assert app.scene().load.growing_since_us is None


def typed(app: App, line: str, at_us: int) -> str:
    """Types a command at a time, and returns the mistake, if any."""
    until(app.run, at_us)
    press(app, *f":{line}", "enter")
    prompt = app.scene().prompt
    mistake = prompt.note if prompt else ""
    press(app, "escape")
    return mistake


@pytest.mark.slow
@pytest.mark.parametrize(
    ("name", "settings"),
    [
        ("sandbox", ["workload[0].stop=5s"]),
        ("sandbox", ["workload[0].stages=[{for='2s',rate='4/s'},{for='3s',rate='1/s'}]"]),
        ("programme", ["workload[0].stop=9s", "workload[0].rate=1/s"]),
    ],
)
@pytest.mark.usefixtures("without_summary_runs")
def test_a_typed_rate_keeps_the_past_and_is_repeated_by_the_saved_run(name, settings) -> None:
    app = paused(load(name, [*FAST, "duration=10s", *settings]), 0)
    assert not typed(app, "sell 1,000 USD BOND from bank-a to bank-b price 99", 2 * SECOND)
    for line, at_us in (("rate 5", 3 * SECOND), ("rate 0", 4 * SECOND), ("rate 30/m", 5 * SECOND)):
        until(app.run, at_us)
        blocks = [block.hash for block in app.run.model.blocks]
        assert not typed(app, line, at_us)
        assert [block.hash for block in app.run.model.blocks] == blocks
    assert finish(app.run).digest == unwatched(app.run.scenario).digest


def arrivals(app: App, from_us: int, until_us: int) -> int:
    return sum(from_us < step.at_us <= until_us for step in plan_of(app.run.scenario))


def test_a_typed_rate_replaces_later_ones_and_can_be_undone() -> None:
    app = paused(load_text(TEXT, overrides=["faults=[]", "workload[0].arrivals=even"]), 0)
    original = app.run.scenario.workload
    typed(app, "rate 20", 600_000)
    assert arrivals(app, SECOND, 19 * SECOND) == 360
    app.run.go_to(400_000)
    arrive(app.run)
    typed(app, "rate 2", 400_000)
    assert arrivals(app, SECOND, 19 * SECOND) == 36
    press(app, "u", "u")
    assert app.run.scenario.workload == original


@pytest.mark.parametrize(
    ("line", "setting", "reason"),
    [
        ("rate fast", "faults=[]", "rate: expected"),
        ("rate", "faults=[]", "rate: expected"),
        ("rate 1000000", "faults=[]", "expected at most"),
        ("rate 0", "faults=[]", "has not begun"),
        ("rate 5", "workload=[]", "no workload with a rate"),
    ],
)
def test_a_rate_that_cannot_be_set_is_refused(line: str, setting: str, reason: str) -> None:
    assert reason in typed(paused(load_text(TEXT, overrides=[setting]), 0), line, 0)
