"""Keeps ``assert result`` from passing in silence for a refused payment or a failed run."""

from __future__ import annotations

from msgspec.structs import asdict

from chainsim.processes.deployed import intents
from chainsim.results.figures import run_result
from chainsim.testing.false_passes.untested import warn_untested


class Result(intents.Result):
    """A result that is not ``ok``. It is true, prints and compares like any other."""

    def __bool__(self) -> bool:
        warn_untested(f"a result with the code {self.code} is true: write `.ok` or `is not None`")
        return True

    def __eq__(self, other: object) -> bool:
        return intents.Result(**asdict(self)) == other

    def __ne__(self, other: object) -> bool:
        return not self == other


def guarded(result: intents.Result) -> intents.Result:
    """A result that warns if it is taken for a success although it is none."""
    return result if result.ok else Result(**asdict(result))


class RunResult(run_result.RunResult, frozen=True):
    """The result of a run that is not ``ok``. It is true like any other."""

    def __bool__(self) -> bool:
        warn_untested("the result of a failed run is true: write `.ok`, or call check()")
        return True


def guarded_run(result: run_result.RunResult) -> run_result.RunResult:
    """A run's result that warns if it is taken for a success although it is none."""
    return result if result.ok else RunResult(**asdict(result))
