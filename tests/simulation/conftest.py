"""Enforces the marker ``runs_shipped``: a test's own run takes the place of the library's."""

from collections.abc import Iterator

import pytest

from chainsim.results.values.summary import RunSummary
from chainsim.runs.build import Simulation
from chainsim.runs.folder_writing.recorded import Played, run_recorded
from chainsim.simulation.patching import code_is_unpatched
from scenarios import loader
from scenarios.schema import Scenario
from tests.simulation.shipped.library import RUN_ELSEWHERE, check_shipped_run

StoredRuns = dict[str, tuple[RunSummary, Scenario]]


@pytest.fixture(scope="module", autouse=True)
def passed_scenarios(
    request: pytest.FixtureRequest, tmp_path_factory: pytest.TempPathFactory
) -> Iterator[StoredRuns]:
    """Stores the first passing run of each scenario that the library leaves to this file, whose
    tests may share a run."""
    passed: StoredRuns = {}
    run = Simulation.run

    def observed_run(simulation: Simulation, *arguments, **options):
        result = run(simulation, *arguments, **options)
        scenario = simulation.scenario
        if RUN_ELSEWHERE.get(scenario.name) != request.path.stem or scenario.name in passed:
            return result
        if result.exit_code == 0 and code_is_unpatched() and is_as_shipped(scenario):
            # Stored at once, because the test may change or discard the simulation.
            played = Played(scenario, simulation, result)
            runs = tmp_path_factory.mktemp("runs")
            summary = run_recorded(scenario, runs, "off", player=lambda *_: played)
            passed[scenario.name] = summary, scenario
        return result

    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(Simulation, "run", observed_run)
        yield passed


@pytest.hookimpl(wrapper=True)
def pytest_runtest_call(item: pytest.Function) -> Iterator[None]:
    """Fails a marked test unless its scenario has run, and passes the library's checks."""
    yield
    for marker in item.iter_markers("runs_shipped"):
        (name,) = marker.args
        passed = item.funcargs["passed_scenarios"]
        assert name in passed, f"{name} has not passed"
        check_shipped_run(*passed[name])


def is_as_shipped(scenario: Scenario) -> bool:
    """Whether only the seed and the signatures differ from the shipped scenario of that name."""
    signatures = f"consensus.signatures={scenario.consensus.signatures}"
    return scenario == loader.load(scenario.name, [signatures], scenario.seed)
