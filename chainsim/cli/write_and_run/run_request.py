"""The options of ``chainsim run`` as one value, which each of its modes reads."""

from dataclasses import dataclass
from pathlib import Path

from chainsim.trace.recorder import Level


@dataclass(frozen=True, kw_only=True)
class Request:
    """The parsed options of ``chainsim run``; most fields are named after their option.

    Options that change the scenario, such as ``--fault``, are folded into ``overrides`` or
    ``vary``.
    """

    sources: tuple[str, ...]
    """The scenarios' names, files or folders."""
    overrides: tuple[str, ...]
    """``PATH=VALUE`` texts, as for ``--set``."""
    seed: int | None
    seeds: int
    limits: tuple[str, ...]
    as_json: bool
    junit: Path | None
    tests_load: bool = False
    """Whether ``--rate``, ``--duration`` or ``--stage`` is given."""
    keeps_load_length: bool = False
    """Whether ``--rate`` is given without a length for the load."""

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
    is_lengthened: bool = False
    """Whether ``--live`` has replaced the scenario's duration."""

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
    resizes: bool = False
    """Whether ``--validators`` lists several sizes, which are then the first varied setting."""
    varies_rate: bool = False
    """Whether the last varied setting has the values of ``--rate``."""
