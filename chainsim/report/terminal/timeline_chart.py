"""Draws a scenario's planned load and faults as a chart of characters, for ``chainsim show``.

Below a time axis, each workload has a row that shows its intensity, and each fault a row that shows
when it is active. Faults that an event triggers have no fixed time, and are listed below the chart.

Each line is a table row with a fixed-width chart column, so that notes wrap beside the chart.
"""

from collections.abc import Iterable, Sequence
from typing import Final

import msgspec
from rich.console import Group, RenderableType
from rich.table import Table
from rich.text import Text

from chainsim.report.terminal.timeline import (
    Load,
    Planned,
    dated_ticks,
    horizon_us,
    planned,
    shows_dates,
    tick_us,
    workload_rows,
)
from chainsim.support.text.moments import clock_of
from scenarios.faults.windows import Window
from scenarios.schema import Scenario
from scenarios.values.units import show_duration

NARROWEST: Final = 24
WIDEST: Final = 120
"""``NARROWEST`` and ``WIDEST`` bound the width of the chart column, in characters."""
COLUMNS_PER_TICK: Final = 9
WIDEST_NOTE: Final = 60
MIN_FULL_COUNT: Final = 4
"""A column is drawn at full height only if it has at least this many transactions."""


class Glyphs(msgspec.Struct, frozen=True):
    """The characters that a timeline is drawn with."""

    nothing: str
    once: str
    """A single transaction, in a workload that never has two in one column."""
    levels: str
    """Load levels, from low to high."""
    acts: str
    """A column in which a fault is active."""
    moment: str
    """A fault that takes no time."""
    on: str
    """The last cell of a fault that continues past the chart."""


UNICODE: Final = Glyphs("·", "•", "▁▂▃▄▅▆▇█", "█", "◆", "▶")
ASCII: Final = Glyphs(".", "o", "-+#", "#", "x", ">")


def timeline(scenario: Scenario, width: int, *, plain: bool) -> RenderableType:
    """Charts a scenario's load and faults in at most ``width`` columns; in ASCII if ``plain``."""
    load, faults = tuple(workload_rows(scenario)), tuple(planned(scenario))
    timed = tuple(fault for fault in faults if not fault.trigger)
    triggered = tuple(fault for fault in faults if fault.trigger)
    if not load and not faults:
        return Text("nothing happens", style="dim")
    chart = _Chart(load, timed, scenario, width, ASCII if plain else UNICODE)
    parts: list[RenderableType] = []
    if load or timed:
        parts.append(chart.table(load, timed))
    if triggered:
        parts.append(Text("\ntriggered by events", style="dim"))
        parts.append(_triggered_fault_table(triggered))
    return Group(*parts)


class _Chart:
    """Draws workloads and faults on a shared time scale."""

    def __init__(
        self,
        load: Sequence[Load],
        faults: Sequence[Planned],
        scenario: Scenario,
        width: int,
        glyphs: Glyphs,
    ) -> None:
        self._glyphs = glyphs
        self._duration_us = scenario.duration
        self._clock = clock_of(scenario)
        self._is_dated = shows_dates(scenario)
        lines: list[Load | Planned] = [*load, *faults]
        left = max((len(line.label) for line in lines), default=0)
        note = min(max((len(line.note) for line in lines), default=0), WIDEST_NOTE, width * 2 // 5)
        self._width = min(max(NARROWEST, width - left - note - 4), WIDEST)
        self._end_us = horizon_us(load, faults, scenario.duration)

    def table(self, load: Sequence[Load], faults: Sequence[Planned]) -> Table:
        table = Table(box=None, show_header=False, pad_edge=False, padding=(0, 2, 0, 0))
        table.add_column(no_wrap=True)
        table.add_column(no_wrap=True, width=self._width)
        table.add_column(style="dim", overflow="fold")
        show = self._clock.at if self._is_dated else show_duration
        end = "" if self._end_us == self._duration_us else f"(ends by {show(self._duration_us)})"
        table.add_row("", self._axis(), end)
        for line in load:
            table.add_row(line.label, self._density(line.times_us), line.note)
        for fault in faults:
            table.add_row(fault.label, self._bars(fault), fault.note)
        return table

    def _axis(self) -> Text:
        """The time axis; each label starts in the column of its time."""
        cells = [" "] * self._width
        for at_us, label in self._ticks().items():
            column = at_us * self._width // self._end_us
            if column + len(label) <= self._width:
                cells[column : column + len(label)] = label
        return Text("".join(cells), style="dim")

    def _ticks(self) -> dict[int, str]:
        if self._is_dated:
            return dated_ticks(self._end_us, self._width, self._clock)
        step_us = tick_us(self._end_us, max(1, self._width // COLUMNS_PER_TICK))
        return {at_us: show_duration(at_us) for at_us in range(0, self._end_us + 1, step_us)}

    def _density(self, times_us: Iterable[int]) -> Text:
        counts = [0] * self._width
        for at_us in times_us:
            counts[self._column(at_us)] += 1
        peak = max(counts)
        return _style_cells((self._level(count, peak) for count in counts), self._glyphs, "green")

    def _level(self, count: int, peak: int) -> str:
        """Returns the glyph for a column of ``count`` transactions; the busiest has ``peak``."""
        glyphs = self._glyphs
        if not count:
            return glyphs.nothing
        if peak == 1:
            return glyphs.once
        # A low steady rate puts one or two transactions in a column. If two filled the column,
        # that rate would look like bursts.
        full = max(peak, MIN_FULL_COUNT)
        level = -(-count * len(glyphs.levels) // full)  # rounded up, so at least 1
        return glyphs.levels[level - 1]

    def _bars(self, fault: Planned) -> Text:
        cells = [self._glyphs.nothing] * self._width
        for window in fault.windows:
            self._draw(cells, window)
        return _style_cells(cells, self._glyphs, "red" if fault.hostile else "yellow")

    def _draw(self, cells: list[str], window: Window) -> None:
        if window.from_us >= self._end_us:
            return
        first = self._column(window.from_us)
        if window.is_moment:
            cells[first] = self._glyphs.moment
            return
        endless = window.until_us is None or window.until_us > self._end_us
        last = self._width - 1
        if window.until_us is not None and not endless:
            last = max(first, self._column(window.until_us - 1))
        cells[first : last + 1] = self._glyphs.acts * (last + 1 - first)
        if endless:
            cells[last] = self._glyphs.on

    def _column(self, at_us: int) -> int:
        return min(at_us * self._width // self._end_us, self._width - 1)


def _style_cells(cells: Iterable[str], glyphs: Glyphs, style: str) -> Text:
    text = Text()
    for cell in cells:
        text.append(cell, style="dim" if cell == glyphs.nothing else style)
    return text


def _triggered_fault_table(faults: Iterable[Planned]) -> Table:
    table = Table(box=None, show_header=False, pad_edge=False, padding=(0, 2, 0, 0))
    table.add_column(no_wrap=True)
    table.add_column()
    table.add_column(style="dim")
    for fault in faults:
        table.add_row(fault.label, fault.trigger, fault.note)
    return table
