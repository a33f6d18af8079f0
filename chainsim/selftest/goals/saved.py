"""Readings that are saved with the code, each with its commit.

Journals stay where they were measured. What ``chainsim goals --save`` wrote goes with the code, and
stands in wherever nobody has measured anew.
"""

from __future__ import annotations

from pathlib import Path
from typing import Final

import msgspec

from chainsim.exit_codes import Refused
from chainsim.selftest.goals.rows import TABLE, Line
from chainsim.selftest.goals.verdict import State

SAVED: Final = "tests/measured/goals.json"
"""Below the checkout's root."""


class NotSaved(Refused):
    """A file that holds no readings: says why."""


def load(path: Path) -> tuple[Line, ...]:
    """The lines in ``path``; none if there is no such file. Raises ``NotSaved``."""
    try:
        return msgspec.json.decode(path.read_bytes(), type=tuple[Line, ...])
    except FileNotFoundError:
        return ()
    except (OSError, msgspec.DecodeError, UnicodeDecodeError) as error:
        raise NotSaved(
            f"{path}: no readings: {error}; chainsim goals --save writes some"
        ) from error


def encoded(lines: tuple[Line, ...], commit: str) -> bytes:
    """What was measured, as a file keeps it; what is read of planted bugs has a file of its own.

    ``commit``: the code's; lines that were loaded keep theirs.
    """
    kept = [
        line if line.commit else msgspec.structs.replace(line, commit=commit)
        for line in lines
        if line.state != State.MISSING.value and line.how != TABLE
    ]
    return msgspec.json.format(msgspec.json.encode(kept), indent=1) + b"\n"


def filled(lines: tuple[Line, ...], saved: tuple[Line, ...]) -> tuple[Line, ...]:
    """``lines``; where nothing was measured, what was saved of the same goal."""
    known = {(line.area, line.goal): line for line in saved}
    return tuple(
        known.get((line.area, line.goal), line) if line.state == State.MISSING.value else line
        for line in lines
    )
