"""The *baseline* of a run: the same scenario and seed, but without faults ("undisturbed").

With the setting ``expect.beside``, a run is compared with its baseline to show what the faults
cost. Studies that try many faults on one scenario share a single baseline.
"""

from collections.abc import Callable
from typing import Final, Literal

from msgspec.structs import replace

from chainsim.results.figures.run_result import RunResult
from scenarios.schema import Scenario
from scenarios.tables.expect_spec import Expect
from scenarios.tables.metrics import METRICS

WITH_BASELINE: Final = "expect.beside=undisturbed"
"""The override that asks for the comparison."""

BaselineUse = Literal["own", "shared", "unread"]
"""How a simulation gets its baseline. "own": it runs the baseline itself. "shared": it takes it
from ``SHARED``. "unread": it has none, because the caller won't look at the comparison."""


def undisturbed(scenario: Scenario) -> Scenario:
    """A copy of the scenario without faults or expectations; its seed is the same."""
    expect = Expect(liveness="ignore", refusals="report")
    return replace(scenario, faults=(), expect=expect, warnings=None, load_test=None)


def is_comparison(figure: str) -> bool:
    """Whether a figure needs the run without faults."""
    return figure in METRICS and METRICS[figure].needs_baseline


def for_expectations(scenario: Scenario) -> BaselineUse:
    """How to get the baseline if only expectations are judged: skip it unless one of them needs
    it."""
    is_read = any(is_comparison(metric.name) for metric in scenario.expect.metric)
    return "own" if is_read else "unread"


class SharedBaseline:
    """Keeps the latest baseline, for consecutive runs that differ only in their faults."""

    def __init__(self) -> None:
        self._latest: tuple[Scenario, RunResult] | None = None

    def result_of(self, scenario: Scenario, run: Callable[[Scenario], RunResult]) -> RunResult:
        """The result of an undisturbed scenario; calls ``run`` unless it is the latest one."""
        if self._latest is None or self._latest[0] != scenario:
            self._latest = scenario, run(scenario)
        return self._latest[1]

    def forget(self) -> None:
        """Free the baseline. Call it after a series of runs, since a protocol's code may change."""
        self._latest = None


SHARED: Final = SharedBaseline()
"""The baseline that the runs of this process share; each worker process has its own."""
