"""The options of ``chainsim run`` as one value, which each of its modes reads."""

from dataclasses import dataclass
from pathlib import Path

from chainsim.trace.recorder import Level
from scenarios.syntax.changes import Changes, Purpose


@dataclass(frozen=True, kw_only=True)
class Request:
    """The parsed options of ``chainsim run``; most fields are named after their option.

    The options that change the scenario, such as ``--fault``, are in ``changes``. One that lists
    several values is in ``vary`` too.
    """

    sources: tuple[str, ...]
    """The scenarios' names, files or folders."""
    changes: Changes
    purpose: Purpose = Purpose.RUN
    seed: int | None
    seeds: int
    as_json: bool
    junit: Path | None

    # Single runs
    out: Path
    level: Level
    """The detail of the trace, from ``--trace``."""
    spec: bool
    """Whether the run is also checked against the specification of PBFT."""
    real: bool
    skip_faults: bool
    live: bool
    speed: str | None

    # Varied settings
    vary: tuple[str, ...]
    rank: str | None
    screen: bool
    """Whether runs are first estimated quickly, without consensus."""
    burst: bool
    time: str | None
    as_csv: bool
    chart: Path | None
    jobs: int | None
    sizes: tuple[int, ...]
    """The values of ``--validators``. Several are the first varied setting."""
    rates: tuple[str, ...] = ()
    """The values of ``--rate``. Several are the last varied setting."""
