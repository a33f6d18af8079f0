"""Loads and checks the arguments that the functions of the API share."""

from __future__ import annotations

import warnings
from collections.abc import Iterable
from numbers import Integral
from typing import Final

from chainsim.api import loading
from chainsim.api.loading import Source
from chainsim.exit_codes import Refused
from scenarios.files.summary import FileSummary
from scenarios.schema import Scenario

MAX_JOBS: Final = 1024
MAX_VARIED_SEEDS: Final = 1000


def load_with_warnings(
    source: Source,
    changes: Iterable[str],
    seed: int | None,
    command: str | None,
    *,
    to_run: bool = True,
) -> tuple[Scenario, list[FileSummary]]:
    """Loads a scenario, and warns the API's caller of doubtful data."""
    read: list[FileSummary | str] = []
    loaded = loading.load(source, changes, seed, command=command, to_run=to_run, report=read.append)
    for item in read:
        if isinstance(item, str) or item.warnings:
            warnings.warn(str(item), stacklevel=3)
    return loaded, [item for item in read if not isinstance(item, str)]


def whole_number(name: str, value: object, maximum: int) -> int:
    """The argument ``name`` as a number from 1 to ``maximum``. Raises ``Refused``."""
    if not isinstance(value, Integral) or not 1 <= int(value) <= maximum:
        raise Refused(f"{name}: expected a whole number from 1 to {maximum}, got {value!r}")
    return int(value)
