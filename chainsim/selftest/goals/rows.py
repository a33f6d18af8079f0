"""The table of goals. Each row judges its readings: reached, short, partly measured, or missing.

*Partly* is a measurement that holds and is smaller than the goal asks for (a sample, or an
unfinished run); *missing* is none at all. Neither counts as reached.
"""

from __future__ import annotations

from typing import Final, NamedTuple

import msgspec

from chainsim.selftest.goals import bugs, runs
from chainsim.selftest.goals.readings import Readings
from chainsim.selftest.goals.verdict import Reader


class Goal(NamedTuple):
    """One figure that must be reached."""

    area: str
    goal: str
    read: Reader
    how: str
    """The command that measures it."""


class Line(msgspec.Struct, frozen=True, kw_only=True):
    """A goal beside its reading."""

    area: str
    goal: str
    state: str
    got: str
    how: str
    commit: str = ""
    """The code's when the reading was saved; empty if it was taken here."""


HARNESS: Final = "make acceptance AREA=harness"
TABLE: Final = "chainsim mutants --full --jobs 2 --save tests/measured/mutants.json"

GOALS: Final[tuple[Goal, ...]] = (
    Goal("planted bugs", f"every safety bug within {bugs.WITHIN:,} seeds", bugs.safety, TABLE),
    Goal("planted bugs", f"median of the medians at most {bugs.MEDIAN}", bugs.medians, TABLE),
    Goal("planted bugs", "all liveness bugs but one", bugs.liveness, TABLE),
    Goal(
        "planted bugs",
        f"a quick pass in at most {bugs.QUICK_S // 60} min on {bugs.CORES} cores",
        bugs.quick,
        HARNESS,
    ),
    Goal("planted bugs", f"a full table: strategies x {bugs.SWEEPS} sweeps", bugs.full, TABLE),
    Goal(
        "correct code", f"no alarm in {runs.CLEAN:,} seeds of all strategies", runs.clean, HARNESS
    ),
    Goal(
        "speed",
        f"at least {runs.SEEDS_PER_CORE_S} seeds/s/core, "
        f"median at least {runs.DELIVERIES} deliveries",
        runs.seeds_per_s,
        "chainsim bench",
    ),
    Goal(
        "speed",
        f"Twins: at least {runs.SCHEDULES_PER_CORE_S} schedules/s/core",
        runs.schedules_per_s,
        "chainsim bench",
    ),
    Goal(
        "determinism",
        f"{runs.TWICE:,} seeds twice, another hash seed, "
        f"Python {runs.PYTHONS[0]} to {runs.PYTHONS[-1]}",
        runs.determinism,
        HARNESS,
    ),
    Goal(
        "shrinking",
        f"within {runs.BY_HAND} times the scenario by hand, at most {runs.SHRINK_S} s",
        runs.shrinking,
        HARNESS,
    ),
    Goal(
        "exhaustive",
        "n = 4, 1 request: view 0 with an equivocator; two views",
        runs.exhaustive,
        HARNESS,
    ),
    Goal(
        "exhaustive",
        f"at least {runs.STATES_PER_MIN:,} states/min/core",
        runs.states_per_min,
        HARNESS,
    ),
    Goal("specification", f"accepts every trace of {runs.CLEAN:,} seeds", runs.accepted, HARNESS),
    Goal(
        "specification",
        f"rejects at least {bugs.REJECTED:.0%} of the bugs' failing runs",
        bugs.rejected,
        TABLE,
    ),
    Goal(
        "forensics",
        f"f+1 culprits in every fork, no innocent, {runs.FORKS:,} seeds",
        runs.forensics,
        HARNESS,
    ),
)
"""In the order in which they are printed."""


def lines_of(readings: Readings) -> tuple[Line, ...]:
    """Each goal beside its reading."""
    found = [(goal, goal.read(readings)) for goal in GOALS]
    return tuple(
        Line(area=g.area, goal=g.goal, state=s.state.value, got=s.got, how=g.how) for g, s in found
    )
