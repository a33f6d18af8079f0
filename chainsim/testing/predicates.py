"""Evaluates a test's predicates while its cluster runs."""

from __future__ import annotations

from collections.abc import Callable
from pathlib import Path

from chainsim.support.stopping import is_from_signal_handler
from chainsim.testing.errors import WrongUse


class Predicates:
    """Calls predicates, and holds back their first exception until the run has stopped.

    A scenario can't end in the middle of a microsecond. An exception that passed through the
    simulation would therefore leave a run that can be neither replayed nor continued.
    """

    def __init__(self) -> None:
        self._error: BaseException | None = None
        self._is_evaluating = False

    def ends_run(self, predicate: Callable[[], object]) -> bool:
        """Whether ``predicate`` is true or raises. After an exception, nothing is evaluated."""
        if self._error is not None:
            return False
        self._is_evaluating = True
        try:
            return bool(predicate())
        except (KeyboardInterrupt, TimeoutError):
            raise
        except BaseException as error:  # ``pytest.fail`` raises no ``Exception``
            # A time-out may mean that the run hangs, so the run must not go on or be repeated.
            if is_from_signal_handler(error):
                raise
            self._error = error
            return True
        finally:
            self._is_evaluating = False

    def raise_error(self) -> None:
        """Raise the exception that was held back, if there is one."""
        error = self._error
        self._error = None
        if error is not None:
            raise error

    def refuse_operation(self) -> None:
        """Raise ``WrongUse`` if the caller is a predicate."""
        if self._is_evaluating:
            raise WrongUse("a predicate may only read the cluster: move this call into the test")


def name_of(predicate: object) -> str:
    """A predicate's name, and its file and line, which tell lambdas apart."""
    code = getattr(predicate, "__code__", None)
    if code is None:
        return repr(predicate)
    return f"{code.co_name} ({Path(code.co_filename).name}:{code.co_firstlineno})"


def require_function(predicate: object) -> None:
    if not callable(predicate):
        raise WrongUse(f"expected a function such as lambda c: ..., got {predicate!r}")
