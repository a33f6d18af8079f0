"""The options of ``chainsim run`` as one value, which each of its modes reads."""

from __future__ import annotations

from dataclasses import dataclass
from pathlib import Path

from chainsim.trace.recorder import Level


@dataclass(frozen=True, kw_only=True)
class Request:
    """The options that change the scenario become ``overrides`` or ``vary``."""

    sources: tuple[str, ...]
    overrides: tuple[str, ...]
    seed: int | None
    seeds: int
    limits: tuple[str, ...]
    as_json: bool
    junit: Path | None
    tests_load: bool = False
    """Whether ``--rate`` or ``--duration`` is given."""

    # Single runs
    out: Path
    level: Level
    spec: bool
    real: bool
    skip_faults: bool
    live: bool
    speed: str | None
    is_lengthened: bool = False
    """Whether ``--live`` has replaced the scenario's duration."""

    # Varied settings
    vary: tuple[str, ...]
    rank: str | None
    screen: bool
    burst: bool
    time: str | None
    as_csv: bool
    chart: Path | None
    strict: bool
    jobs: int | None
    resizes: bool = False
    """Whether the varied ``validators`` are those of ``--validators``."""
    varies_rate: bool = False
    """Whether the last varied setting has the values of ``--rate``."""
