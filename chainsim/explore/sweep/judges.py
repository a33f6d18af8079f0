"""Which checks judge the runs of a sweep, beyond those of every run.

The executable specification judges each sweep of a protocol that has one, and whatever repeats one
of its runs.
"""

from __future__ import annotations

from chainsim.checks import SPECIFICATION
from consensus.protocol import declaration_of
from scenarios.schema import Scenario


def judges(scenario: Scenario) -> tuple[str, ...]:
    """The further checks for runs of ``scenario``."""
    return (SPECIFICATION,) if declaration_of(scenario.consensus.protocol).specified else ()


def judges_of(scenario: Scenario, check: str) -> tuple[str, ...]:
    """Those that a run needs which is repeated for ``check`` alone (empty: for whatever fails)."""
    return tuple(name for name in judges(scenario) if check in ("", name))
