"""Records a fixed ``PYTHONHASHSEED`` with a run, so that the run can be replayed.

The order of a Python set depends on the hash seed. So a user's protocol that loops over sets is
deterministic only if that seed is fixed.

A saved scenario names the seed in a comment on its first line. The seed thus survives when the file
is copied, or when an exception prevents the run from saving anything else. chainsim's command line
replays under that seed. Scripts, and the workers of a compute cluster, must set it themselves.
"""

import os
import re
import sys
from contextlib import suppress
from pathlib import Path
from typing import Final

from consensus.declaring.lookup import is_external
from scenarios.support import shell

VARIABLE: Final = "PYTHONHASHSEED"
_HEADER: Final = re.compile(rb"# PYTHONHASHSEED=([0-9]{1,10})\s")


def fixed() -> int | None:
    """Return the hash seed of this process, or None if it is random."""
    text = os.environ.get(VARIABLE, "")
    return int(text) if text.isdecimal() and not sys.flags.ignore_environment else None


def of(*protocols: str) -> int | None:
    """Return the fixed hash seed if any of ``protocols`` may rely on it, and otherwise None. Only
    a user's ``Node`` class or external command may do so."""
    seed = fixed()
    return seed if seed is not None and any(map(is_external, protocols)) else None


def prefix(*protocols: str) -> str:
    """Return the ``PYTHONHASHSEED=…`` that must precede a shell command for ``protocols``, or
    ""."""
    seed = of(*protocols)
    return "" if seed is None else shell.assignment(VARIABLE, str(seed))


def header(protocol: str) -> str:
    """Return the comment line that records the seed in a saved scenario, or "" if none is
    needed."""
    seed = of(protocol)
    return "" if seed is None else f"# {VARIABLE}={seed}\n"


def recorded_in(file: Path) -> int | None:
    """Return the seed in a scenario file's first line, if it has one that Python accepts."""
    with suppress(OSError):  # the loader reports an unreadable file
        if file.is_file():  # a pipe can be read only once
            with file.open("rb") as stream:
                match = _HEADER.match(stream.read(40))
            if match and int(match[1]) < 2**32:
                return int(match[1])
    return None
