"""The time axis that the dashboard's *lanes* (validators' timelines) and charts share.

It chooses how much time a column of the screen covers, *folds* each long idle time into a single
column, and draws the labels.
"""

from bisect import bisect_right
from itertools import pairwise
from typing import Final, NamedTuple

from chainsim.dashboard.model.facts import column_time
from chainsim.dashboard.model.scene import Scene
from chainsim.dashboard.panels.rows import Row, row, rule, span
from scenarios.values.units import HOUR_US, MINUTE_US, SECOND_US

STEPS_US: Final = [
    tenths * 10**power
    for power in range(2, 13)
    for tenths in (10, 12, 15, 20, 25, 30, 40, 50, 60, 80)
]
"""The times that a column may cover: 1 ms, 1.2 ms, 1.5 ms and so on. They are close together, so
that a run fills most of the width."""
TICKS_US: Final = (
    *(count * 1_000 for count in (10, 20, 50, 100, 200, 500)),
    *(count * unit_us for unit_us in (SECOND_US, MINUTE_US) for count in (1, 2, 5, 10, 15, 30)),
    *(count * HOUR_US for count in (1, 2, 3, 6)),
    *(2**power * 12 * HOUR_US for power in range(24)),
)
"""The round times that may lie between two labels."""
TICK_COLUMNS: Final = 8
"""The least distance between two labels."""
MAX_TICKS: Final = 8
NEW_SETTINGS: Final = ("▲", "lead")
"""The mark for the time at which new consensus settings took effect."""


class TimeAxis(NamedTuple):
    """Columns of ``step_us`` each, except that a long idle time is folded into one. The last column
    is the present."""

    step_us: int
    edges_us: list[int]
    """The start of each column, and the end of the last one."""

    @property
    def columns(self) -> int:
        return len(self.edges_us) - 1

    def is_folded(self, column: int) -> bool:
        return self.edges_us[column + 1] - self.edges_us[column] > self.step_us


def time_axis(scene: Scene, columns: int) -> TimeAxis:
    """The finest axis of at most ``columns`` that covers the scene's ``shown_us``."""
    idle = scene.lanes.requests.idle(scene.now_us)
    from_us = max(0, scene.now_us - scene.shown_us)
    # While the run is shorter than `shown_us`, scale for all of that, so that the scale stays
    # fixed.
    min_span_us = scene.shown_us if scene.shown_us > scene.now_us else 0
    busy_us = scene.now_us - from_us - sum(until_us - since_us for since_us, until_us in idle)
    for step_us in STEPS_US:
        if step_us * columns >= max(min_span_us, busy_us):
            edges_us = _edges_us(scene.now_us, step_us, columns, idle)
            if edges_us[0] <= from_us:
                return TimeAxis(step_us, edges_us)
    raise AssertionError("the coarsest scale covers decades")


def _edges_us(now_us: int, step_us: int, count: int, idle: list[tuple[int, int]]) -> list[int]:
    """The edges of the last ``count`` columns. They are multiples of the step, so that a cell keeps
    its content while the lanes scroll."""
    # Maps the end of each fold to its start. The columns are then built from the present backwards.
    folds_us = {}
    for from_us, until_us in idle:
        folds_us[until_us - until_us % step_us] = from_us - from_us % step_us + step_us
    edges_us = [now_us + 1, now_us - now_us % step_us]
    while len(edges_us) <= count and edges_us[-1] > 0:
        start_us = edges_us[-1] - step_us
        edges_us.append(min(start_us, folds_us.get(edges_us[-1], start_us)))
    return edges_us[::-1]


def axis_row(scene: Scene, axis: TimeAxis, width: int) -> Row:
    """Draws the axis as a line of ``width`` cells, the last of which lies after the present. Labels
    mark round times, and the first label of each day includes the weekday. A label gives way
    to a change of the settings."""
    clock = scene.info.clock
    min_distance_us = max(TICK_COLUMNS, width // MAX_TICKS) * axis.step_us
    tick_us = next(tick_us for tick_us in TICKS_US if tick_us >= min_distance_us)
    has_days = clock.is_real and clock.date(axis.edges_us[0]) != scene.today
    line: Row = ()
    used, day = 0, None
    offset = width - 1 - axis.columns
    shown_us = (us for us in scene.model.settings_changes_us if us >= axis.edges_us[0])
    changes = {offset + bisect_right(axis.edges_us, at_us) - 1 for at_us in shown_us}
    for column, (from_us, until_us) in enumerate(pairwise(axis.edges_us)):
        at_us = (until_us - 1) // tick_us * tick_us  # the column's last round time
        x = offset + column
        if x in changes:
            line, used = rule(line, (), x) + row(span(*NEW_SETTINGS)), x + 1
        if at_us < from_us or x < used or axis.is_folded(column):
            continue
        label = clock.time(at_us) if tick_us >= SECOND_US else column_time(clock, at_us, 2)
        # In the first hour of a real day, minutes and seconds are enough.
        if clock.is_real and scene.now_us < HOUR_US and tick_us >= SECOND_US:
            label = f"{at_us // MINUTE_US}:{at_us // SECOND_US % 60:02}"
        if has_days and clock.date(at_us) != day:
            label = f"{clock.date(at_us):%a} {label}"
        if x + len(label) + 2 <= width and changes.isdisjoint(range(x, x + len(label) + 2)):
            day = clock.date(at_us)
            line = rule(line, (), x) + row(span(f"┴{label} ", "dim"))
            used = x + len(label) + 2
    return rule(line, (), width)
