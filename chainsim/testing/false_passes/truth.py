"""Keeps ``assert result`` from passing in silence for a refused payment or a failed run.

Like most Python objects, a result is always truthy; the test should have written ``result.ok``. So
the test kit returns an unsuccessful result as a subclass whose ``__bool__`` issues a warning.
"""

from __future__ import annotations

from msgspec.structs import asdict

from chainsim.processes.deployed import intents
from chainsim.results.figures import run_result
from chainsim.testing.false_passes.untested import warn_untested


class Result(intents.Result):
    """An unsuccessful transaction's result. It acts like its base class, but warns in ``bool``."""

    def __bool__(self) -> bool:
        warn_untested(f"a result with the code {self.code} is true: write `.ok` or `is not None`")
        return True

    def __eq__(self, other: object) -> bool:
        return intents.Result(**asdict(self)) == other

    def __ne__(self, other: object) -> bool:
        return not self == other


def guarded(result: intents.Result) -> intents.Result:
    """Return a transaction's result, as a copy that warns in ``bool`` if it is not ``ok``."""
    return result if result.ok else Result(**asdict(result))


class RunResult(run_result.RunResult, frozen=True):
    """A failed run's result. It is truthy like its base class, but warns in ``bool``."""

    def __bool__(self) -> bool:
        warn_untested("the result of a failed run is true: write `.ok`, or call check()")
        return True


def run_with_bool_warning(result: run_result.RunResult) -> run_result.RunResult:
    """Return a run's result, as a copy that warns in ``bool`` if it is not ``ok``."""
    return result if result.ok else RunResult(**asdict(result))
