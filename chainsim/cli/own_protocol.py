"""Support for custom protocols: the import path, and messages for their exceptions."""

from __future__ import annotations

import sys
import traceback
from contextlib import suppress
from contextvars import ContextVar
from pathlib import Path
from types import TracebackType
from typing import Final

from chainsim._packages import PACKAGES

LOADED: Final[ContextVar[str]] = ContextVar("protocol", default="")
"""``consensus.protocol`` of the scenario that the command loaded last."""

COMMAND: Final[ContextVar[str | None]] = ContextVar("command", default=None)
"""The value of ``--exec``."""


def allow_local_imports() -> None:
    """Appends the current folder to ``sys.path``, which an installed script doesn't search."""
    with suppress(OSError):  # the folder may be gone
        here = str(Path.cwd())
        if not sys.flags.safe_path and here not in sys.path and "" not in sys.path:
            sys.path.append(here)


def error_message(error: Exception) -> str:
    """A message attributing ``error`` to the loaded custom protocol; empty if none is loaded."""
    from chainsim.external import ChildFailure
    from consensus.errors import IncomparableClaims
    from consensus.external import command_of

    name = LOADED.get()
    if isinstance(error, ChildFailure | IncomparableClaims):
        return str(error)
    if command_of(name) is not None:
        return ""
    module, own, _ = name.partition(":")
    if not own:
        return ""
    what = f"{type(error).__name__}: {error}"
    theirs = _last_frame_in(module, error.__traceback__)
    if theirs is not None:
        return f"The protocol {name} raised {what}\n  {_location(theirs)}"
    last = traceback.extract_tb(error.__traceback__)[-1]
    return (
        f"A run of the protocol {name} ended in {what}\n  {_location(last)}\n"
        "Either it violates ConsensusProtocol (consensus/protocol.py), or this is a bug in "
        "chainsim."
    )


def _last_frame_in(module: str, trace: TracebackType | None) -> traceback.FrameSummary | None:
    """The innermost traceback frame in the protocol's module or package."""
    package = module.partition(".")[0]
    found = None
    frames = traceback.walk_tb(trace)
    for (frame, _), place in zip(frames, traceback.extract_tb(trace), strict=True):
        here = frame.f_globals.get("__name__", "")
        if here == module or (package not in PACKAGES and here.partition(".")[0] == package):
            found = place
    return found


def _location(place: traceback.FrameSummary) -> str:
    return f"in {place.name} ({place.filename}, line {place.lineno})"
