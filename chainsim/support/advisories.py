"""Defines and issues chainsim's *advisories*: warnings that don't become errors under ``-W error``.

An advisory tells a user that a scenario or test may not do what was intended. A new advisory must
not break programs and tests that passed under ``-W error`` with an earlier release. So an ``error``
filter raises one of these warnings only if it names that very class. Under a *blanket* ``error``
filter, which names a base class such as ``Warning``, the warning is merely shown. Other filters
apply as usual.

To add a new warning to chainsim, use ``issue_advisory(Advice(text))``.

The pytest plugin loads this module in any project, so loading it imports nothing else of chainsim.
"""

from __future__ import annotations

import inspect
import warnings
from collections.abc import Callable
from functools import partial
from typing import Any, Final, NamedTuple

_LIBRARY_PREFIXES: Final = ("chainsim.", "scenarios.", "contextlib", "collections", "trio.")
"""The prefixes of the modules whose stack frames are skipped in the search for the user's line."""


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


class Advice(Warning):
    """A scenario, test or protocol works, but deserves a second look. It is no ``UserWarning``,
    and only a filter that names this class turns it into an error."""


_CLASSES: Final = (ScenarioWarning, NoVerdict, MissedExpectation, Untested, Inconclusive, Advice)


class Caller(NamedTuple):
    """The line of a test or script that called chainsim."""

    file: str
    line: int
    stacklevel: int
    """The ``stacklevel`` that makes ``warnings.warn`` name this line, if it is called from the same
    function as ``caller()``."""


def caller() -> Caller:
    """Return the innermost line on the stack that belongs to the user's code."""
    frame, level = inspect.currentframe(), 0
    assert frame is not None
    while frame.f_back and frame.f_globals.get("__name__", "").startswith(_LIBRARY_PREFIXES):
        frame = frame.f_back
        level += 1
    return Caller(frame.f_code.co_filename, frame.f_lineno, level)


def warn_at_user_line(text: str) -> None:
    """Issue an ordinary warning at the user's line."""
    warnings.warn(text, stacklevel=caller().stacklevel)


def issue_advisory(warning: Warning) -> None:
    """Issue a warning at the user's line. It is raised only if a filter names its own class."""
    _issue(type(warning), partial(warnings.warn, warning, stacklevel=caller().stacklevel + 1))


def issue_advisory_at(warning: Warning, file: str, line: int) -> None:
    """Like ``issue_advisory``, for a line that is no longer on the stack."""
    _issue(type(warning), partial(warnings.warn_explicit, warning, type(warning), file, line))


def _issue(category: type[Warning], warn: Callable[[], None]) -> None:
    """Call ``warn``, and let it raise its warning only if an ``error`` filter names
    ``category``."""
    try:
        warn()
    except category:
        # Python doesn't tell which filter raised the warning. So try again with the blanket filters
        # disarmed: only a filter that names the class raises it a second time.
        with warnings.catch_warnings():
            _exempt_category(category)
            warn()


def _filters() -> Any:
    """The filters in force. Python 3.14 may keep them per context, and has no public reader."""
    of_context = getattr(warnings, "_get_filters", None)
    return warnings.filters if of_context is None else of_context()


def _exempt_category(category: type[Warning]) -> None:
    """Change the current filters, so that ``category`` skips the blanket ``error`` filters.

    The first filter that matches a warning decides. So each filter that applies to ``category`` is
    copied to the front, narrowed to that class. The copies keep their order, except that those of
    blanket ``error`` filters come last, and show the warning instead of raising it.
    """
    filters = _filters()
    kept, softened = [], []
    for action, message, covered, module, line in filters:
        if not issubclass(category, covered):
            continue
        if action == "error" and covered is not category:
            softened.append(("always", message, category, module, line))
        else:
            kept.append((action, message, category, module, line))
    if softened:
        filters[:0] = kept + softened


def exempt_from_blanket_errors() -> None:
    """Exempt all advisory classes from the current blanket ``error`` filters. The pytest plugin
    needs this, because ``pytest.warns`` reissues the warnings that it didn't expect."""
    for category in _CLASSES:
        _exempt_category(category)


def warn_of_scenario(text: str) -> None:
    """Issue a warning text of the scenario loader. The text's type (a subclass of ``str``) selects
    the warning's class."""
    from scenarios.errors import AdviceText, Advisory

    if isinstance(text, AdviceText):
        issue_advisory(Advice(text))
    elif isinstance(text, Advisory):
        issue_advisory(ScenarioWarning(text))
    else:
        warn_at_user_line(text)
