"""Supports a user's own code in a command: its import path, and messages for its exceptions.

A scenario can name the user's own Python code: a consensus protocol, a Byzantine behaviour, a
contract or a check. When a command ends in an exception, this module works out whether that code is
to blame. The context variables below hold the state of the current command.
"""

from __future__ import annotations

import os
import re
import sys
import traceback
from collections.abc import Sequence
from contextlib import suppress
from contextvars import ContextVar
from pathlib import Path
from typing import TYPE_CHECKING, Final

if TYPE_CHECKING:
    from scenarios.schema import Scenario
    from scenarios.user_code.users_code import UsersCode

MISUSES: Final = {
    "protocol": "it violates ConsensusProtocol (consensus/protocol.py)",
    "behaviour": "it made an invalid message or effect",
}
"""Kind of user's code -> how it can cause an exception inside chainsim. A check can't, because it
only reads."""

LOADED: Final[ContextVar[UsersCode]] = ContextVar("code")
"""The user's code in the scenario that the command loaded last, as name -> kind."""

COMMAND: Final[ContextVar[str | None]] = ContextVar("command", default=None)
"""The value of ``--exec``: the command line that starts a protocol in another process."""

CLASSES: Final[ContextVar[Sequence[str]]] = ContextVar("classes", default=())
"""The ``module:Class`` names in ``--exec``."""

PREFIX: Final[ContextVar[str]] = ContextVar("prefix", default="")
"""``PYTHONHASHSEED=N``, if the loaded protocol needs a fixed hash seed to repeat a run. It is put
before the commands that chainsim suggests to the user."""

MAY_RESTART: Final[ContextVar[bool]] = ContextVar("may_restart", default=False)
"""Whether the command may restart Python to fix the hash seed. That is safe only if the process was
started for this command alone."""


def select_command(commands: Sequence[str]) -> None:
    """Makes the last of the ``commands`` in ``--exec`` the external protocol."""
    COMMAND.set(commands[-1] if commands else None)


def trust(values: Sequence[str]) -> None:
    """Applies each ``--exec``, whose value is either ``module:Class`` names with commas, which may
    then be imported, or the command line of an external protocol. A run may need both."""
    from consensus.declaring.lookup import allow_users_code

    classes, commands = [], []
    for value in values:
        names = value.split(",")
        if all(re.fullmatch(r"[\w.]+:[\w.]+", name) for name in names):
            classes += names
        else:
            commands.append(value)
    select_command(commands)
    CLASSES.set(classes)
    if classes:
        allow_users_code(classes)
        allow_local_imports()


def refuse_unused_classes(scenarios: Sequence[Scenario], drawn: Sequence[str]) -> None:
    """Raises ``Refused`` for a class in ``--exec`` that neither a scenario nor the ``drawn``
    behaviours name. The user may believe that the option selects it for the test."""
    from chainsim.support.exit_codes import Refused
    from scenarios.user_code.users_code import users_code_of_all

    used = users_code_of_all(scenarios, drawn)
    for name in CLASSES.get():
        if name not in used:
            raise Refused(
                f"--exec: the scenario doesn't use {name}; select it with --protocol or --set"
            )


def allow_local_imports() -> None:
    """Appends the current folder to ``sys.path``, which an installed script doesn't search."""
    with suppress(OSError):  # the folder may be gone
        here = str(Path.cwd())
        if not sys.flags.safe_path and here not in sys.path and "" not in sys.path:
            sys.path.append(here)


def remember_user_code(scenario: Scenario) -> None:
    """Remember the user's code in a scenario, to which ``user_code_error_message`` attributes
    exceptions."""
    from chainsim.users_protocols.external import hash_seed
    from scenarios.user_code.users_code import users_code

    LOADED.set(users_code(scenario))
    PREFIX.set(PREFIX.get() or hash_seed.prefix(scenario.consensus.protocol))


def user_code_error_message(error: Exception) -> str:
    """A message attributing ``error`` to the user's loaded code; empty if that had no part."""
    from chainsim.runs.users_code.users_errors import error_origin
    from chainsim.users_protocols.external import ChildFailure
    from consensus.declaring.external import command_of
    from consensus.errors import IncomparableClaims, Nondeterminism, ReturnedValue

    if isinstance(error, ChildFailure | IncomparableClaims | Nondeterminism | ReturnedValue):
        return str(error)
    # An external protocol runs in another process, so it can't be in the traceback.
    code = {name: kind for name, kind in LOADED.get({}).items() if command_of(name) is None}
    what = f"{type(error).__name__}: {error}"
    if origin := error_origin(error, code):
        place = _location(origin.function, origin.file, origin.line)
        message = f"The {origin.culprit} raised {what}\n  {place}"
        frames = traceback.extract_tb(error.__traceback__)
        is_own_error = bool(frames) and frames[-1].filename == origin.file
        is_meant_as_refusal = is_own_error and type(error) in (
            ValueError,
            AssertionError,
            Exception,
        )
        if is_meant_as_refusal and origin.kind == "contract":
            message += '\nTo refuse a call instead, write self.require(condition, "reason").'
        return message
    # The user's code is not in the traceback, but may have returned something invalid.
    suspect = next((name for name in code if code[name] in MISUSES), None)
    if suspect is None:
        return ""
    last = traceback.extract_tb(error.__traceback__)[-1]
    return (
        f"A run of the {code[suspect]} {suspect} ended in {what}\n"
        f"  {_location(last.name, last.filename, last.lineno)}\n"
        f"Either {MISUSES[code[suspect]]}, or this is a bug in chainsim."
    )


def print_user_line_on_signal() -> None:
    """On a signal such as Ctrl-C, print which line of the user's code was running, if any. This
    shows where a protocol hangs."""
    if code := LOADED.get({}):
        # The signal may also have interrupted this import, or a write to sys.stderr.
        with suppress(ImportError, OSError):
            from chainsim.runs.users_code.users_errors import origin_in

            frames = list(traceback.walk_stack(sys._getframe()))  # noqa: SLF001
            if origin := origin_in(reversed(frames), code):
                place = _location(origin.function, origin.file, origin.line)
                os.write(2, os.fsencode(f"\nAt this signal, the {origin.culprit} was {place}.\n"))


def _location(function: str, file: str, line: int | None) -> str:
    return f"in {function} ({file}, line {line})"
