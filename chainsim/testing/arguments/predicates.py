"""Evaluates a test's predicates while its cluster runs."""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Coroutine, Iterator
from pathlib import Path
from typing import Any

from chainsim.support.stopping import is_from_signal_handler
from chainsim.testing.errors import WrongUse
from chainsim.testing.false_passes.untested import warn_untested


class Predicates:
    """Calls predicates, and holds back their first exception until the run has stopped.

    A scenario can't end in the middle of a microsecond. An exception that passed through the
    simulation would therefore leave a run that can be neither replayed nor continued.
    """

    def __init__(self) -> None:
        self._error: BaseException | None = None
        self._is_evaluating = False
        self._warned: list[object] = []

    @property
    def has_error(self) -> bool:
        """Whether an exception is being held back."""
        return self._error is not None

    def answer(self, predicate: Callable[[Any], object], cluster: object) -> object:
        """Call a predicate on a cluster."""
        answer = predicate(cluster)
        if isinstance(answer, Coroutine):
            answer.close()
        self.warn_if_always_true(predicate, answer)
        return answer

    def warn_if_always_true(self, function: object, answer: object) -> None:
        """Warn once for a predicate or filter whose answer is true only because of its type."""
        if isinstance(answer, bool) or function in self._warned:
            return
        if remedy := _remedy_if_always_true(function, answer):
            self._warned.append(function)
            kind = type(answer).__name__
            warn_untested(f"{name_of(function)} returns a {kind}, which counts as true: {remedy}")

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


def _remedy_if_always_true(function: object, answer: object) -> str:
    if isinstance(answer, str):
        # `x == "a" or "b"` returns its own literal. A text that it has read may well be empty.
        literals = getattr(getattr(function, "__code__", None), "co_consts", ())
        is_literal = answer in literals and "" not in literals
        return f'compare it, as in `x in ("…", "{answer}")`' if is_literal else ""
    hides_false = isinstance(answer, list | tuple | set) and any(it is False for it in answer)
    if hides_false and isinstance(answer, tuple):
        return "write `and` or `or` in place of the comma, or use all(...) or any(...)"
    if hides_false or isinstance(answer, Iterator):
        return "use all(...) or any(...)"
    if isinstance(answer, Awaitable):
        return "a predicate is not awaited, so use a plain def"
    return "call it" if callable(answer) else ""


def name_of(predicate: object) -> str:
    """A predicate's name, and its file and line, which tell lambdas apart."""
    code = getattr(predicate, "__code__", None)
    if code is None:
        return repr(predicate)
    return f"{code.co_name} ({Path(code.co_filename).name}:{code.co_firstlineno})"


def require_function(predicate: object) -> None:
    """Raise ``WrongUse`` unless ``predicate`` can be called."""
    if not callable(predicate):
        raise WrongUse(f"expected a function such as lambda c: ..., got {predicate!r}")
