"""The time axis that the lanes and the charts share: its scale, its folds and its labels."""

from __future__ import annotations

from bisect import bisect_right
from typing import Final, NamedTuple

from chainsim.dashboard.model.facts import stamp
from chainsim.dashboard.model.scene import Scene
from scenarios.values.units import HOUR_US, MINUTE_US, SECOND_US

SCALES: Final = (
    *((count * 1_000, 10) for count in (1, 2, 5, 10, 20, 50, 100, 200, 300, 500)),
    *((count * SECOND_US, 10) for count in (1, 2, 3)),
    *((count * SECOND_US, 12) for count in (5, 10, 15)),
    *((count * SECOND_US, 10) for count in (30, 60, 120, 180)),
    *((count * MINUTE_US, 12) for count in (5, 10, 15, 20, 30)),
    *((2**power * HOUR_US, 12) for power in range(24)),
)
"""The times that a column may take, each with a number of columns that makes a round time."""
AHEAD_COLUMNS: Final = 10
"""The columns to the right of the present, while a fault is still to come."""
LABEL_COLUMNS: Final = 60
"""The columns that are kept to the right of a fault's start for its label, up to half of all."""


class TimeAxis(NamedTuple):
    """Columns of ``step_us`` each, except that a long idle time is folded into one."""

    step_us: int
    tick_us: int
    edges_us: list[int]
    """The start of each column up to the present, and the end of the last one."""
    columns: int
    """The number of all columns, with those of the future."""

    def is_folded(self, column: int) -> bool:
        return self.edges_us[column + 1] - self.edges_us[column] > self.step_us

    def starts_us(self) -> list[int]:
        """The start of every column."""
        *past_us, last_us = self.edges_us[:-1]
        future = range(self.columns - len(past_us))
        return past_us + [last_us + column * self.step_us for column in future]


def time_axis(scene: Scene, columns: int) -> TimeAxis:
    """The finest axis that covers the scene's ``shown_us``."""
    past = columns
    if any((fault.from_us or 0) > scene.now_us for fault in scene.info.faults):
        past -= min(AHEAD_COLUMNS, columns // 4)
    idle = scene.lanes.idle(scene.now_us)
    from_us = max(0, scene.now_us - scene.shown_us)
    # A young run fills the axis from the left, instead of changing its scale all the time.
    young_us = scene.shown_us if scene.shown_us > scene.now_us else 0
    # A fault has one label, at its first period.
    starts_us = {it.index: it.from_us for it in reversed(scene.model.history.faults) if it.began}
    latest_us = max(starts_us.values(), default=-1)
    for step_us, tick_columns in SCALES:
        edges_us = _edges_us(scene.now_us, step_us, past, idle)
        if latest_us >= edges_us[0]:
            since = len(edges_us) - bisect_right(edges_us, latest_us)
            ahead = max(0, min(LABEL_COLUMNS, columns // 2) - since)
            edges_us = edges_us[-(columns - ahead + 1) :]
        if edges_us[0] <= from_us and step_us * columns >= young_us:
            return TimeAxis(step_us, step_us * tick_columns, edges_us, columns)
    raise AssertionError("the coarsest scale covers thousands of years")


def _edges_us(now_us: int, step_us: int, count: int, idle: list[tuple[int, int]]) -> list[int]:
    """The edges of the last ``count`` columns. They are multiples of the step, so that a cell keeps
    its content while the lanes scroll."""
    folds_us = {}
    for from_us, until_us in idle:
        folds_us[until_us - until_us % step_us] = from_us - from_us % step_us + step_us
    edges_us = [now_us + 1, now_us - now_us % step_us]
    while len(edges_us) <= count and edges_us[-1] > 0:
        start_us = edges_us[-1] - step_us
        edges_us.append(min(start_us, folds_us.get(edges_us[-1], start_us)))
    return edges_us[::-1]


def ticks(scene: Scene, axis: TimeAxis) -> str:
    """The labels of the axis, at round times and after folds. The first of a day names that day."""
    clock, starts_us = scene.info.clock, axis.starts_us()
    has_days = clock.is_real and clock.date(starts_us[0]) != scene.today
    folds = set(filter(axis.is_folded, range(len(axis.edges_us) - 1)))
    text, day = "", None
    for column, at_us in enumerate(starts_us):
        if column < len(text) or (at_us % axis.tick_us and column - 1 not in folds):
            continue
        if folds.intersection(range(column, column + axis.tick_us // axis.step_us // 2)):
            continue  # the time after that fold needs the room
        label = clock.time(at_us) if axis.tick_us >= SECOND_US else stamp(clock, at_us, 2)
        if has_days and clock.date(at_us) != day:
            day = clock.date(at_us)
            label = f"{day:%a} {label}"
        if column + len(label) < axis.columns:
            text = f"{text:<{column}}╵{label}"
    return text
