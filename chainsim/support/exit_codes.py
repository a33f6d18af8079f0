"""Process exit codes, and the exceptions that map to them."""

import errno
from collections.abc import Iterable, Iterator
from contextlib import contextmanager
from enum import IntEnum
from typing import Final

from chainsim.support import system

DISK_FULL: Final = (errno.ENOSPC, errno.EDQUOT, errno.EFBIG)
"""The error numbers of a write that lacks space, quota, or room below a file-size limit."""


class ExitCode(IntEnum):
    """Exit codes of all commands; scripts depend on the numbers."""

    OK = 0
    """No check or expectation fails."""
    EXPECTATION = 1
    """An expectation of the scenario fails, an expected violation doesn't occur, or no run of a
    sweep reached a verdict."""
    USAGE = 2
    """Bad usage or a bad scenario: nothing ran. Also a report or export that can't be written, and
    ``node``, ``deploy`` or ``collect`` if it starts on a full disk."""
    SAFETY = 3
    """A safety property is violated."""
    LIVENESS = 4
    """A liveness property is violated, or ``expect.within`` is missed."""
    DIVERGED = 5
    """A replay differs from its recording."""
    INTERNAL = 70
    """A bug in chainsim or in a user's protocol, behaviour, contract or check, which leaves a
    traceback file; a full disk, except for reports, exports and deployed networks; or a search such
    as ``explore`` that lost its worker processes or its cluster's scheduler."""
    INTERRUPTED = 130
    """Ctrl-C, or quitting the dashboard before the run's end. What was done so far is kept, but a
    run that had not begun leaves no folder."""


class Refused(Exception):
    """A usage error. The command prints the message and exits with ``USAGE``."""


@contextmanager
def writing(target: object) -> Iterator[None]:
    """Turns an ``OSError`` in the block into ``Refused``: "can't write FILE: REASON". ``target``
    stands in for the file if the error names none."""
    try:
        yield
    except OSError as error:
        remedy = ". Free some space, or write elsewhere." if error.errno in DISK_FULL else ""
        raise Refused(f"can't write {error.filename or target}: {error.strerror}{remedy}") from None


def require_real_nodes() -> None:
    """Raises ``Refused`` on Windows. *Real nodes*, which are operating-system processes instead of
    simulated ones, rely on the locks, signals and fsync of POSIX.

    This concerns ``--real``, ``deploy``, ``node``, ``submit``, ``collect``, ``calibrate`` and
    ``Party``.
    """
    if system.IS_WINDOWS:
        raise Refused(
            "real nodes need Linux or macOS. On Windows, install chainsim in WSL (the Windows "
            "Subsystem for Linux), and use them there"
        )


class Interrupted(Exception):
    """Raised by a progress callback to stop a run or a sweep (a series of runs) cleanly."""


_PRECEDENCE: Final = (
    ExitCode.INTERNAL,
    ExitCode.INTERRUPTED,
    ExitCode.USAGE,
    ExitCode.DIVERGED,
    ExitCode.SAFETY,
    ExitCode.LIVENESS,
    ExitCode.EXPECTATION,
)


def decisive_exit_code(codes: Iterable[ExitCode]) -> ExitCode:
    """Returns the exit code with the highest precedence, or ``OK`` if there is none."""
    given = set(codes)
    return next((code for code in _PRECEDENCE if code in given), ExitCode.OK)
