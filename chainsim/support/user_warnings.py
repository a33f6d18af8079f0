"""Defines the class of chainsim's warnings, and issues a warning at the user's line."""

import inspect
import warnings
from typing import Final, NamedTuple

_LIBRARY_PREFIXES: Final = ("chainsim.", "scenarios.", "contextlib", "collections", "trio.")
"""The prefixes of the modules whose stack frames are skipped in the search for the user's line."""


class ScenarioWarning(UserWarning):
    """A scenario is valid, but a part of it, of its data or of its protocol may not do what its
    author meant."""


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


def warn_at_user_line(warning: Warning) -> None:
    """Issue a warning at the innermost line of the user's code."""
    warnings.warn(warning, stacklevel=caller().stacklevel)


def warn_of_scenario(text: str) -> None:
    """Issue a ``ScenarioWarning`` at the user's line."""
    warn_at_user_line(ScenarioWarning(text))
