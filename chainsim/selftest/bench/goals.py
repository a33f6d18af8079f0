"""The goals of benchmark rows, and which readings miss them.

Goals are absolute readings on one core of some 2.5 GHz, so a slower machine reaches fewer of them.
"""

from __future__ import annotations

from collections.abc import Iterable
from typing import Final, Literal

import msgspec

from chainsim.selftest.bench.measure import Row
from chainsim.selftest.goals.runs import SCHEDULES_PER_CORE_S, SEEDS_PER_CORE_S

UNITS: Final = {"ms_each": " ms", "cpu_s": " s", "peak_mb": " MB"}


class Goal(msgspec.Struct, frozen=True):
    """One bound on one figure of a row."""

    figure: Literal["ms_each", "cpu_s", "peak_mb", "per_s", "delivered_per_s"]
    bound: float

    @property
    def is_floor(self) -> bool:
        """Whether more is better."""
        return self.figure.endswith("per_s")

    def times_off(self, row: Row) -> float:
        """How many times the reading is off; 1 or less: reached."""
        reading = max(getattr(row, self.figure), 1e-9)
        off: float = self.bound / reading if self.is_floor else reading / self.bound
        return off

    def words(self, unit: str) -> str:
        """``at most 50 ms``, ``at least 35 seeds/s``."""
        shown = _figure(self.bound)
        if self.is_floor:
            what = "messages delivered" if self.figure == "delivered_per_s" else unit
            return f"at least {shown} {what}/s"
        return f"at most {shown}{UNITS[self.figure]}"

    def reading(self, row: Row) -> str:
        """The figure of ``row``, with its unit."""
        return f"{_figure(getattr(row, self.figure))}{UNITS.get(self.figure, '/s')}"


DELIVERED: Final = Goal("delivered_per_s", 150_000)
TRANSFERS: Final = Goal("per_s", 20_000)

GOALS: Final[dict[str, tuple[Goal, ...]]] = {
    "decide-4": (Goal("ms_each", 1.1),),
    "decide-16": (Goal("ms_each", 5), DELIVERED),
    "decide-32": (DELIVERED,),
    "decide-64": (Goal("ms_each", 50), DELIVERED),
    "decide-128": (Goal("ms_each", 220), DELIVERED),
    "decide-256": (Goal("ms_each", 1_000),),
    "decide-512": (Goal("ms_each", 5_000), Goal("peak_mb", 300)),
    "explore": (Goal("per_s", SEEDS_PER_CORE_S),),
    "twins": (Goal("per_s", SCHEDULES_PER_CORE_S),),
    "ledger-1000": (TRANSFERS,),
    "ledger-1000000": (TRANSFERS,),
    "million": (Goal("cpu_s", 360),),
    "million-once": (Goal("cpu_s", 250),),
    "start-help": (Goal("ms_each", 200),),
    "start-quick": (Goal("ms_each", 1_000),),
}
"""By row: all that it should come to."""


class Judged(msgspec.Struct, frozen=True):
    """A goal beside its reading."""

    row: str
    goal: str
    reading: str
    times_off: float

    @property
    def reached(self) -> bool:
        """Whether the reading is as good as the goal, or better."""
        return self.times_off <= 1


def judged(rows: Iterable[Row]) -> list[Judged]:
    """Each goal of these rows."""
    return [
        Judged(row.name, goal.words(row.unit), goal.reading(row), goal.times_off(row))
        for row in rows
        for goal in GOALS.get(row.name, ())
    ]


def report(rows: Iterable[Row]) -> list[str]:
    """How many of their goals these rows reach, and which not; nothing if they have none."""
    found = judged(rows)
    if not found:
        return []
    short = [
        f"  short: {each.row}: {each.reading}, {each.goal} ({each.times_off:.1f} times off)"
        for each in found
        if not each.reached
    ]
    return [f"{len(found) - len(short)} of {len(found)} goals reached", *short]


def _figure(value: float) -> str:
    return f"{value:,.0f}" if value >= 100 else f"{value:g}"
