"""Loads and checks the arguments that several functions of the Python API share.

``Refused`` is the exception for invalid input. While a scenario loads, the loader reports a
``FileSummary`` for each data file that it reads, and a string for any other warning.
"""

from collections.abc import Iterable, Mapping
from datetime import timedelta
from numbers import Integral
from typing import Final

from chainsim.api import loading
from chainsim.api.loading import Source
from chainsim.api.values import Settings, as_text, plain, settings_as_overrides
from chainsim.support.exit_codes import Refused
from chainsim.support.user_warnings import warn_of_scenario
from scenarios.files.summary import FileSummary
from scenarios.loading.reading.by_hand import Note, with_options
from scenarios.schema import Scenario
from scenarios.syntax.shorthands import MAX_VALIDATORS
from scenarios.values.units import UnitError, parse_duration

MAX_JOBS: Final = 1024
MAX_VARIED_SEEDS: Final = 1000


def overrides_of(
    settings: Settings,
    protocol: str | type | None,
    validators: int | None,
    faults: str | Iterable[str] = (),
) -> tuple[str, ...]:
    """The overrides that ``chainsim run`` makes of ``--set``, ``--protocol``, ``--validators`` and
    ``--fault``. Raises ``Refused``."""
    overrides = settings_as_overrides(settings)
    if protocol is not None:
        overrides = (f"consensus.protocol={as_text(protocol, 'protocol')}", *overrides)
    sizes = []
    if validators is not None:
        sizes.append(str(whole_number("validators", validators, MAX_VALIDATORS)))
    lines = [faults] if isinstance(faults, str) else list(faults)
    if isinstance(faults, Mapping) or not all(isinstance(line, str) for line in lines):
        raise Refused(
            'faults: expected texts like "crash node=primary at=5s"; tables belong in the '
            'settings, as in {"faults": [{"kind": "crash", "node": "primary", "at": "5s"}]}'
        )
    return with_options(overrides, sizes, lines)


def load_with_warnings(
    source: Source,
    changes: Iterable[str],
    seed: int | None,
    command: str | None,
    *,
    to_run: bool = True,
) -> tuple[Scenario, list[FileSummary]]:
    """Loads a scenario, warns of doubtful data, and returns the scenario and its files'
    summaries."""
    read: list[FileSummary | str] = []
    loaded = loading.load(source, changes, seed, command=command, to_run=to_run, report=read.append)
    loading.require_code(loaded, loading.argument_for(source))
    issue_loader_warnings(read)
    return loaded, [item for item in read if not isinstance(item, str)]


def issue_loader_warnings(read: Iterable[FileSummary | str]) -> None:
    """Issues each distinct warning among the loader's reports once, as a Python warning."""
    doubtful = (item for item in read if isinstance(item, str) or item.run_warnings)
    for text in dict.fromkeys(item if isinstance(item, str) else str(item) for item in doubtful):
        if not isinstance(text, Note):  # A note only tells what an argument did.
            warn_of_scenario(text)


def whole_number(name: str, value: object, maximum: int) -> int:
    """The argument ``name`` as a number from 1 to ``maximum``. Raises ``Refused``."""
    if not isinstance(value, Integral) or not 1 <= int(value) <= maximum:
        raise Refused(f"{name}: expected a whole number from 1 to {maximum}, got {value!r}")
    return int(value)


def time_limit_s(time: str | timedelta | None) -> float | None:
    """The argument ``time`` in seconds. Raises ``Refused``."""
    return None if time is None else duration_us("time", time) / 1e6


def duration_us(name: str, value: str | timedelta) -> int:
    """The argument ``name`` in microseconds. Raises ``Refused``."""
    try:
        return parse_duration(plain(value, name))
    except UnitError as error:
        raise Refused(f"{name}: {error}, got {value!r}") from None
