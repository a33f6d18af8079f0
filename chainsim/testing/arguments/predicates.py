"""Evaluates a test's predicates while its simulated cluster runs.

A predicate is a function of the test, such as the lambda in ``c.run_until(lambda c: c.leader ==
"r1")``, or a filter for messages. This module also refuses one that is true by mistake, for
example because it returns a generator.
"""

import inspect
from collections.abc import Awaitable, Callable, Coroutine, Iterator
from pathlib import Path

from chainsim.support.stopping import is_from_signal_handler
from chainsim.testing.errors import WrongUse


class Predicates:
    """Calls predicates, and holds back their first exception until the run has stopped.

    A failed test is saved as a scenario, which can end only after all events of a microsecond. An
    exception that passed through the simulation would stop it between two such events, and leave
    a run that can be neither replayed nor continued.
    """

    def __init__(self) -> None:
        self._error: BaseException | None = None
        self._is_evaluating = False

    @property
    def has_error(self) -> bool:
        """Whether an exception is being held back."""
        return self._error is not None

    def answer(self, predicate: Callable[..., object], cluster: object) -> object:
        """Call ``predicate``, with the cluster if it has a parameter. Raises ``WrongUse`` if the
        answer is true by mistake."""
        answer = predicate() if _takes_no_argument(predicate) else predicate(cluster)
        if isinstance(answer, Coroutine):
            answer.close()  # avoids Python's own warning that it was never awaited
        refuse_if_always_true(predicate, answer)
        return answer

    def ends_run(self, predicate: Callable[[], object]) -> bool:
        """Whether the run must stop, because ``predicate`` is true or raises. While an exception is
        held back, this returns False without calling the predicate."""
        if self._error is not None:
            return False
        self._is_evaluating = True
        try:
            return bool(predicate())
        except KeyboardInterrupt, TimeoutError:
            raise
        except BaseException as error:  # ``pytest.fail`` raises no ``Exception``
            # A signal handler, such as that of a test's time limit, may interrupt a run that hangs.
            # Such a run must not go on or be repeated, so its exception is not held back.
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
        """Raise ``WrongUse`` if a predicate is running. Methods that change a cluster call this."""
        if self._is_evaluating:
            raise WrongUse("a predicate may only read the cluster: move this call into the test")


def _takes_no_argument(function: object) -> bool:
    # This runs after each event, for which ``inspect.signature`` is too slow.
    code = getattr(function, "__code__", None)
    if code is None or code.co_flags & inspect.CO_VARARGS:
        return False
    bound_arguments = 1 if inspect.ismethod(function) else 0
    return bool(code.co_argcount == bound_arguments)


def refuse_if_always_true(function: object, answer: object) -> None:
    """Raise ``WrongUse`` if a predicate's or filter's answer is true only because of its type."""
    if not isinstance(answer, bool) and (remedy := _remedy_if_always_true(function, answer)):
        kind = type(answer).__name__
        raise WrongUse(f"{name_of(function)} returns a {kind}, which counts as true: {remedy}")


def _remedy_if_always_true(function: object, answer: object) -> str:
    """Return advice on fixing ``function`` if ``answer`` is true by mistake, or else ""."""
    if isinstance(answer, str):
        # `x == "a" or "b"` returns a literal of the function itself, which is always true. Any
        # other string comes from the cluster, and may be empty at other times.
        literals = getattr(getattr(function, "__code__", None), "co_consts", ())
        is_literal = answer in literals and "" not in literals
        return f'compare it, as in `x in ("…", "{answer}")`' if is_literal else ""
    items = answer if isinstance(answer, list | tuple | set) else ()
    hides_false = any(item is False for item in items)
    if hides_false and isinstance(answer, tuple):
        return "write `and` or `or` in place of the comma, or use all(...) or any(...)"
    if hides_false or isinstance(answer, Iterator):
        return "use all(...) or any(...)"
    if isinstance(answer, Awaitable):
        return "a predicate is not awaited, so use a plain def"
    return "call it" if callable(answer) else ""


def name_of(predicate: object) -> str:
    """Return a predicate's name with its file and line, which tell lambdas apart."""
    code = getattr(predicate, "__code__", None)
    if code is None:
        return repr(predicate)
    return f"{code.co_name} ({Path(code.co_filename).name}:{code.co_firstlineno})"


def require_function(predicate: object) -> None:
    """Raise ``WrongUse`` unless ``predicate`` can be called."""
    if not callable(predicate):
        raise WrongUse(f"expected a function such as lambda c: ..., got {predicate!r}")
