"""Finds the line of a user's protocol, behaviour, contract or check at which an exception arose.

The error message can then point into the user's code, instead of into chainsim. ``UsersCode`` maps
the name of each such class (``module:Class``) to its kind, such as "check".
"""

import traceback
from collections.abc import Iterable, Iterator
from contextlib import contextmanager
from types import FrameType
from typing import Final, NamedTuple

from chainsim._packages import PACKAGES
from chainsim.support.guard import make_error_picklable
from scenarios.schema import Scenario
from scenarios.user_code.users_code import UsersCode, users_code

_ORIGIN: Final = "_chainsim_origin"
"""The attribute in which an exception carries its ``Origin`` out of a worker process."""


class Origin(NamedTuple):
    """The innermost line of a user's code in a traceback."""

    culprit: str
    """The code that was running, such as "check mine:Cap"."""
    function: str
    file: str
    line: int | None
    kind: str
    """The kind of the code, such as "check"."""


def error_origin(error: Exception, code: UsersCode) -> Origin | None:
    """Return the user's line at which ``error`` arose; None if no user's code was running."""
    return getattr(error, _ORIGIN, None) or origin_in(traceback.walk_tb(error.__traceback__), code)


def origin_in(frames: Iterable[tuple[FrameType, int]], code: UsersCode) -> Origin | None:
    """The innermost line of ``code`` among ``frames``, which begin with the outermost."""
    origin = None
    running = ""
    for frame, line in frames:
        module = frame.f_globals.get("__name__", "")
        candidates = [name for name in code if _belongs_to(module, name)]
        # Tell which class is running from ``self`` if possible. The module alone is not enough: it
        # may define several of the classes, or only a base class of the running one.
        owner = type(frame.f_locals.get("self"))
        owners_name = f"{owner.__module__}:{owner.__qualname__}"
        if owners_name in code and not _is_chainsims(module):
            running = owners_name
        elif not candidates:
            continue
        name = running or candidates[0]
        place = frame.f_code
        origin = Origin(f"{code[name]} {name}", place.co_name, place.co_filename, line, code[name])
    return origin


@contextmanager
def attach_error_origin(scenario: Scenario) -> Iterator[None]:
    """Attach its ``Origin`` to any exception, whose traceback is lost when it leaves a worker."""
    try:
        yield
    except Exception as error:
        make_error_picklable(error, {_ORIGIN: error_origin(error, users_code(scenario))})
        raise


def _is_chainsims(module: str) -> bool:
    """Whether a module is part of chainsim itself. Its examples stand for users' code."""
    return module.partition(".")[0] in PACKAGES and not module.startswith("chainsim.examples.")


def _belongs_to(module: str, name: str) -> bool:
    """Whether ``module`` defines the class ``name``, or is in the same top-level package. The
    package doesn't count if it is one of chainsim's own (``PACKAGES``)."""
    home = name.partition(":")[0]
    package = home.partition(".")[0]
    return module == home or (package not in PACKAGES and module.partition(".")[0] == package)
