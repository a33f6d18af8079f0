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
from chainsim.support.change_options import OPTIONS
from chainsim.support.exit_codes import Refused
from chainsim.support.user_warnings import warn_of_scenario
from scenarios.files.summary import FileSummary
from scenarios.loading.reading.applied_changes import Note
from scenarios.schema import Scenario
from scenarios.syntax.changes import Changes, LoadChange, Purpose
from scenarios.syntax.shorthands import MAX_VALIDATORS
from scenarios.values.units import UnitError, parse_duration

MAX_JOBS: Final = 1024
MAX_VARIED_SEEDS: Final = 1000
_FAULT_EXAMPLE: Final = (
    '"crash node=primary at=5s"; tables belong in the settings, as in '
    '{"faults": [{"kind": "crash", "node": "primary", "at": "5s"}]}'
)


def changes_of(
    settings: Settings,
    protocol: str | type | None,
    validators: int | None,
    faults: str | Iterable[str] = (),
    *,
    rate: float | str | None = None,
    duration: str | timedelta | None = None,
    stages: str | Iterable[str] = (),
    limits: str | Iterable[str] = (),
) -> Changes:
    """The changes that the options or arguments of these names ask for. Raises ``Refused``."""
    load = LoadChange(
        None if rate is None else as_text(rate, "rate"),
        None if duration is None else as_text(duration, "duration"),
        _texts("stages", stages, '"20s:100"'),
    )
    if load.stages and (rate is not None or duration is not None):
        raise Refused("--stage gives the rate and the length; leave out --rate and --duration")
    if listed := next((stage for stage in load.stages if "," in stage), None):
        raise Refused(f"--stage {listed}: write a rate without commas, and repeat --stage")
    if validators is not None:
        validators = whole_number("validators", validators, MAX_VALIDATORS)
    return Changes(
        settings=Changes.of(settings_as_overrides(settings)).settings,
        protocol=None if protocol is None else as_text(protocol, "protocol"),
        validators=validators,
        faults=_texts("faults", faults, _FAULT_EXAMPLE),
        load=load,
        limits=_texts("limits", limits, '"p99 < 1s"'),
        wording=OPTIONS,
    )


def _texts(name: str, given: object, example: str) -> tuple[str, ...]:
    """The argument ``name``, which is one text or several. Raises ``Refused``."""
    texts = list(given) if isinstance(given, Iterable) and not isinstance(given, str) else [given]
    if isinstance(given, Mapping) or not all(isinstance(text, str) for text in texts):
        raise Refused(f"{name}: expected texts like {example}")
    return tuple(str(text).strip() for text in texts)


def load_with_warnings(
    source: Source,
    changes: Changes,
    seed: int | None,
    command: str | None,
    *,
    purpose: Purpose = Purpose.RUN,
    to_run: bool = True,
) -> tuple[Scenario, list[FileSummary]]:
    """Loads a scenario, warns of doubtful data, and returns the scenario and its files'
    summaries."""
    read: list[FileSummary | str] = []
    loaded = loading.load(
        source, changes, seed, purpose=purpose, command=command, to_run=to_run, report=read.append
    )
    loading.require_code(loaded, loading.argument_for(source))
    issue_loader_warnings(read)
    return loaded, [item for item in read if not isinstance(item, str)]


def issue_loader_warnings(read: Iterable[FileSummary | str]) -> None:
    """Issues each distinct warning among the loader's reports once, as a Python warning."""
    doubtful = (item for item in read if isinstance(item, str) or item.run_warnings)
    for text in dict.fromkeys(item if isinstance(item, str) else str(item) for item in doubtful):
        if not isinstance(text, Note):  # A note only tells what an argument did.
            warn_of_scenario(text)


def whole_number(name: str, value: object, maximum: int, *, minimum: int = 1) -> int:
    """The argument ``name`` as a number from ``minimum`` to ``maximum``. Raises ``Refused``."""
    if not isinstance(value, Integral) or not minimum <= int(value) <= maximum:
        raise Refused(f"{name}: expected a whole number from {minimum} to {maximum}, got {value!r}")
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
