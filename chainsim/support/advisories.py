"""Python warnings that a blanket ``-W error`` doesn't raise.

Programs and tests that passed under that filter with an earlier release must still pass.
"""

from __future__ import annotations

import inspect
import warnings
from collections.abc import Callable
from functools import partial
from typing import Any, Final, NamedTuple

from scenarios.errors import Advisory

_NOT_USERS: Final = ("chainsim.", "contextlib", "collections", "trio.")
"""The prefixes of the modules that can stand between a warning and the line that it is about."""


class ScenarioWarning(UserWarning):
    """A scenario is valid, but a part of it can't do what it says. The test kit gives this
    warning too. Only a filter that names this class turns it into an error."""


class NoVerdict(UserWarning):
    """A check that a test named could judge nothing, so its passing proves nothing."""


class MissedExpectation(UserWarning):
    """``check()`` passes although an expectation is missed, because that one is only advisory."""


class Untested(UserWarning):
    """A test checks less than it says: a fault touched nothing, none of its late messages arrived,
    or a cancellation left it in place; a call, argument or filter can't do what it says; no
    ``check()`` saw a violation of safety; or no new process could repeat the run of a ``Node``."""


class Inconclusive(UserWarning):
    """A step of a test can't show what it seems to: ``check()`` claims progress in an unfinished
    run, a wait is for a milestone that the protocol doesn't report, fewer validators meet a
    ``count`` than it suggests, or ``waiting()`` asks a validator that is down."""


class Caller(NamedTuple):
    """The line of a test or script that called chainsim."""

    file: str
    line: int
    stacklevel: int
    """For a call of ``warnings.warn`` in the function that has asked for the caller."""


def caller() -> Caller:
    """The innermost line on the stack that is the user's."""
    frame, level = inspect.currentframe(), 0
    assert frame is not None
    while frame.f_back and frame.f_globals.get("__name__", "").startswith(_NOT_USERS):
        frame = frame.f_back
        level += 1
    return Caller(frame.f_code.co_filename, frame.f_lineno, level)


def warn(text: str) -> None:
    """Issue an ordinary warning at the user's line."""
    warnings.warn(text, stacklevel=caller().stacklevel)


def advise(warning: Warning) -> None:
    """Issue a warning at the user's line. It is raised only if a filter names its own class."""
    _issue(type(warning), partial(warnings.warn, warning, stacklevel=caller().stacklevel + 1))


def advise_at(warning: Warning, file: str, line: int) -> None:
    """Like ``advise``, for a line that is no longer on the stack."""
    _issue(type(warning), partial(warnings.warn_explicit, warning, type(warning), file, line))


def _issue(category: type[Warning], warn: Callable[[], None]) -> None:
    try:
        warn()
    except category:
        if _is_error_by_name(category):
            raise
        with warnings.catch_warnings(action="always"):
            warn()


def _filters() -> Any:
    """The filters in force. Python 3.14 may keep them per context, and has no public reader."""
    of_context = getattr(warnings, "_get_filters", None)
    return warnings.filters if of_context is None else of_context()


def _is_error_by_name(category: type[Warning]) -> bool:
    return any(rule[0] == "error" and rule[2] is category for rule in _filters())


def exempt_from_blanket_error(category: type[Warning]) -> None:
    """Change the current filters, so that others can issue an advisory again without raising it."""
    if _is_error_by_name(category):
        return
    filters = _filters()
    for position, rule in enumerate(filters):
        if rule[0] == "error" and issubclass(category, rule[2]):
            filters.insert(position, ("always", None, category, None, 0))
            return


def warn_of_scenario(text: str) -> None:
    """Issue a warning of the loader as a Python warning."""
    if isinstance(text, Advisory):
        advise(ScenarioWarning(text))
    else:
        warn(text)
