"""Failure probability of a run that is reseeded at different times."""

import json
from concurrent.futures import Future
from functools import cache
from pathlib import Path
from typing import Any

import pytest
from msgspec.structs import replace

from chainsim.cli.common import output
from chainsim.cli.find_failures import when
from chainsim.explore.generate.model import FaultModel
from chainsim.explore.mutants import Planted, planted
from chainsim.explore.shrink.likelihood import (
    Likelihood,
    Point,
    failure_likelihood,
    measure_point,
    run_reseeded,
)
from chainsim.explore.sweep.outcome import NothingFails, run_scenario
from chainsim.explore.sweep.pools import InProcessExecutor
from chainsim.explore.sweep.strategies import STRATEGIES
from chainsim.runs.build import Simulation, build
from chainsim.support.exit_codes import Interrupted
from chainsim.trace.recorder import Recorder
from chainsim.trace.records import MILESTONES, Record
from scenarios.loader import resolved_toml
from scenarios.schema import Scenario
from scenarios.workload.transfers import Transfers
from tests.unit.cli.conftest import Chainsim
from tests.unit.explore.support import quick_base

FORK = Planted("tests.mutants", 2)
SMALL = {"points": 4, "tries": 4}
LATE_TRAFFIC = Transfers(rate=20 * 3600, start=20_000_000, stop=25_000_000)


@cache
def failing() -> Scenario:
    """A scenario that forks with too small a quorum, and not at its first block."""
    with planted(FORK):
        for seed in (43, *range(60)):  # the first is known to fork early, which saves the search
            scenario = STRATEGIES["random"].draw(quick_base(), FaultModel(), seed)
            outcome = run_scenario(scenario)
            if outcome.found and outcome.found[0].check == "agreement":
                return scenario
    raise AssertionError("a fork is found within 60 seeds")


@cache
def curve() -> Likelihood:
    scenario = failing()
    with planted(FORK):
        return failure_likelihood(scenario, "agreement", InProcessExecutor(), **SMALL)


def trace(scenario: Scenario, begin: Any = None) -> list[Record]:
    recorder, records = Recorder(), list[Record]()
    for kind in MILESTONES:
        recorder.subscribe(kind, records.append)
    simulation: Simulation = build(scenario, recorder)
    if begin is not None:
        begin(simulation)
    simulation.run()
    return records


@pytest.mark.slow
def test_reseeding_changes_the_trace_only_after_the_given_time() -> None:
    scenario = STRATEGIES["random"].draw(quick_base(), FaultModel(byzantine=1_000_000), 1)
    at_us = 150_000

    def reseeding(name: str) -> Any:
        def begin(simulation: Simulation) -> None:
            simulation.world.run(at_us, stop=simulation.world.settled)
            if name:
                simulation.world.reseed(name)

        return begin

    plain, stopped = trace(scenario), trace(scenario, reseeding(""))
    assert stopped == plain, "to stop in between changes nothing"
    first, again, other = (
        trace(scenario, reseeding("1")),
        trace(scenario, reseeding("1")),
        trace(scenario, reseeding("2")),
    )
    assert first == again
    assert plain != first != other != plain
    before = [record for record in plain if record.at_us <= at_us]
    assert before
    for records in (first, other):
        assert [record for record in records if record.at_us <= at_us] == before


@pytest.mark.slow
def test_failure_probability_reaches_one_at_the_time_of_the_violation() -> None:
    found = curve()
    assert found.check == "agreement"
    assert len(found.points) == 4 + 2
    assert found.points[-1].at_us == found.failed_us
    assert found.points[-1].share == 1.0
    first, last = found.rise
    assert first.share < last.share, "at some time it wasn't decided yet"
    assert [point.at_us for point in found.points] == sorted({p.at_us for p in found.points})


@pytest.mark.slow
def test_measuring_a_point_again_gives_the_same_failure_count() -> None:
    from chainsim.explore.shrink.likelihood import Task

    point = curve().points[1]
    with planted(FORK):
        failure = run_scenario(failing()).failure()
        task = Task(scenario=failing(), failure=failure, tries=4)
        assert measure_point(task, point.at_us) == point
    low, high = point.interval
    assert 0 <= low <= point.share <= high <= 1


@pytest.mark.slow
def test_reseeded_run_ends_at_the_violation_and_fails_like_the_complete_run() -> None:
    busier = replace(failing(), duration=30_000_000, workload=(*failing().workload, LATE_TRAFFIC))
    with planted(FORK):
        complete = run_reseeded(busier, curve().failed_us, 0)
        stopped = run_reseeded(busier, curve().failed_us, 0, "agreement")
    assert stopped.fails_like(complete.failure("agreement"))
    assert stopped.deliveries < complete.deliveries / 2


@pytest.mark.parametrize(("name", "is_final"), [("agreement", True), ("liveness", False)])
def test_finding_ends_a_reseeded_run_unless_it_is_about_liveness(name: str, is_final: bool) -> None:
    suite = build(quick_base()).suite
    next(check for check in suite.checks if check.name == name).fail(1, "v0", 1, "violated")
    assert suite.has_failed_for_good(name) == is_final
    assert not suite.has_failed_for_good("validity")


@pytest.mark.slow
def test_likelihood_rejects_a_run_that_does_not_violate_the_check() -> None:
    assert run_reseeded(failing(), 100_000, 1).found == ()
    with pytest.raises(NothingFails, match="it violates nothing"):
        failure_likelihood(failing(), "", InProcessExecutor(), points=2, tries=1)
    with planted(FORK), pytest.raises(NothingFails, match="not money"):
        failure_likelihood(failing(), "money", InProcessExecutor(), points=2, tries=1)


@pytest.mark.slow
def test_an_interrupted_likelihood_curve_keeps_its_finished_points() -> None:
    class OneByOne(InProcessExecutor):
        """Runs the first task and leaves the others pending."""

        given = 0

        def submit(self, fn: Any, /, *args: Any, **kwargs: Any) -> Future[Any]:
            self.given += 1
            return super().submit(fn, *args) if self.given == 1 else Future()

    def enough(done: int, total: int) -> None:
        assert (done, total) == (1, 3 + 1)
        raise Interrupted

    scenario = failing()
    with planted(FORK):
        found = failure_likelihood(scenario, "", OneByOne(), points=3, tries=1, tell=enough)
    assert found.interrupted
    assert [point.at_us for point in found.points] == [0]


def test_the_earliest_of_equally_steep_rises_is_reported() -> None:
    points = tuple(
        Point(at_us=at_us, runs=4, fails=fails) for at_us, fails in enumerate((0, 2, 2, 4))
    )
    found = Likelihood(check="c", detail="d", failed_us=3, points=points, events=())
    assert found.rise == (points[0], points[1])


def test_a_flat_curve_is_reported_as_failing_from_the_start(
    capsys: pytest.CaptureFixture[str],
) -> None:
    points = tuple(Point(at_us=at_us, runs=4, fails=4) for at_us in range(3))
    found = Likelihood(check="c", detail="d", failed_us=2, points=points, events=())
    output.console().print(when.render(found))
    told = capsys.readouterr().out
    assert "The failure rate never rises: the run fails regardless" in told
    assert "rises most" not in told


@pytest.mark.slow
def test_the_when_command_plots_a_failing_run_and_rejects_a_passing_one(
    chainsim: Chainsim, tmp_path: Path
) -> None:
    (tmp_path / "failing.toml").write_text(resolved_toml(failing()))
    asked = ("when", "failing.toml", "--points", "2", "--tries", "1")
    with planted(FORK):
        plot = chainsim(*asked)
        found = json.loads(chainsim(*asked, "--json").stdout)
    assert plot.returncode == 0, plot.stderr
    assert "100%" in plot.stdout
    assert "The failure rate rises most between" in plot.stdout
    assert found["check"] == "agreement"
    assert found["points"][-1]["share"] == 1.0
    assert len(found["rise_us"]) == 2
    refused = chainsim(*asked)
    assert refused.returncode == 2
    assert "doesn't fail: it violates nothing" in refused.stderr
