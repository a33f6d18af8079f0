"""A fixed ``PYTHONHASHSEED``, under which a protocol may loop over sets.

A saved scenario names the seed in a comment on its first line. So the seed stays with a copied
counterexample, and with a run that an exception has left without a summary. The command line
replays under that seed. Scripts, and the workers of a compute cluster, must set it themselves.
"""

from __future__ import annotations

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
    """The hash seed of this process; None if it is random."""
    text = os.environ.get(VARIABLE, "")
    return int(text) if text.isdecimal() and not sys.flags.ignore_environment else None


def of(*protocols: str) -> int | None:
    """The fixed hash seed, if one of the protocols may rely on it: a ``Node`` or a command."""
    seed = fixed()
    return seed if seed is not None and any(map(is_external, protocols)) else None


def prefix(*protocols: str) -> str:
    """The assignment with which a suggested command begins; empty if it needs none."""
    seed = of(*protocols)
    return "" if seed is None else shell.assignment(VARIABLE, str(seed))


def header(protocol: str) -> str:
    """The first line of a saved scenario; empty if it needs none."""
    seed = of(protocol)
    return "" if seed is None else f"# {VARIABLE}={seed}\n"


def recorded_in(file: Path) -> int | None:
    """The seed in a scenario file's header, if it has one that Python accepts."""
    with suppress(OSError):  # the loader reports an unreadable file
        if file.is_file():  # a pipe can be read only once
            with file.open("rb") as stream:
                found = _HEADER.match(stream.read(40))
            if found and int(found[1]) < 2**32:
                return int(found[1])
    return None
