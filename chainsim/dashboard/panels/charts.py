"""The dashboard's two bar charts: the requests that became final, and the wait for finality.

They stand below the *lanes* (the validators' timelines), and share their time axis. An outage is
drawn as a *band*, a labelled strip in the bottom row of the first chart.
"""

from collections.abc import Sequence
from itertools import groupby, pairwise
from math import ceil
from typing import Final

from chainsim.dashboard.model.scene import Scene
from chainsim.dashboard.panels.lanes import UNABLE, Columns, labelled_band
from chainsim.dashboard.panels.palette import SHADES
from chainsim.dashboard.panels.rows import Row, Span, cells, fitting, row, span
from chainsim.dashboard.panels.time_axis import TimeAxis
from chainsim.dashboard.sentences.wording import short_wait
from chainsim.support.text.quantities import format_rate, long_duration
from scenarios.values.units import HOUR_US

BARS: Final = " ▁▂▃▄▅▆▇█"
MIN_WAIT_SCALE_US: Final = 5_000_000
"""The shortest wait that fills the chart, so that ordinary waits don't look like an outage."""


def charts(scene: Scene, axis: TimeAxis, columns: Columns, height: int) -> list[Row]:
    """Draws both charts in ``height`` rows together. The waits include those of open requests."""
    finals, waits_us = scene.lanes.finals(axis.edges_us), scene.lanes.waits_us(axis.edges_us)
    # `format_rate` formats a rate that is given per hour.
    rate = format_rate(max(finals) * HOUR_US // axis.step_us) if any(finals) else "0/s"
    # "flow" and "heat" name colour gradients of the palette.
    flow = _bars(finals, height - height // 2, "flow", 1)
    _mark_outages(scene, axis, finals, flow[-1])
    heat = _bars(waits_us, height // 2, "heat", MIN_WAIT_SCALE_US)
    rows = []
    for titles, peak, bars in (
        (("final requests", "final"), rate, flow),
        (("wait for finality", "wait"), short_wait(max(waits_us)), heat),
    ):
        label = row(
            cells(f"   {fitting(titles, columns.name - 4)}", columns.name),
            span("peak ", "dim"),
            cells(peak, columns.labels - columns.name - len("peak ")),
        )
        for line in bars:
            # Join neighbouring cells that look the same into one span.
            joined = ((glyph * len(list(same)), style) for (glyph, style), same in groupby(line))
            # The label stands at the foot, where even the lowest bars are.
            head = label if line is bars[-1] else row(" " * columns.labels)
            rows.append(row(*head, " " * (columns.lane - axis.columns), *joined))
    return rows


def _bars(values: Sequence[int], height: int, gradient: str, min_top: int) -> list[list[Span]]:
    """Return the rows of a bar chart from the top down. Any value above zero has a bar. The full
    height stands for the largest value, but for at least ``min_top``."""
    # A cell has eight steps of height, and a bar's length is counted in those steps.
    steps, top = len(BARS) - 1, max(min_top, *values)
    lengths = [ceil(value * steps * height / top) for value in values]
    rows = []
    for level in reversed(range(height)):
        line = []
        for length in lengths:
            part = min(steps, max(0, length - level * steps))
            shade = (level * steps + part) * SHADES // (steps * height)
            line.append((BARS[part], f"{gradient}.{shade}" if part else ""))
        rows.append(line)
    return rows


def _mark_outages(scene: Scene, axis: TimeAxis, finals: list[int], line: list[Span]) -> None:
    """Draw a band into ``line`` for each outage; that of an ongoing outage is filled solid.
    ``finals`` is the number of requests that became final in each column."""
    columns = list(enumerate(pairwise(axis.edges_us)))
    for outage in scene.outages:
        if outage.until_us <= axis.edges_us[0]:
            continue
        # An ongoing outage extends to the right edge, but only while the run is not over.
        until_us = outage.until_us if outage.is_over or scene.mode == "OVER" else axis.edges_us[-1]
        covered = [
            column for column, (start, end) in columns if start < until_us and outage.from_us < end
        ]
        names: tuple[str, ...] = f"stopped {long_duration(outage.length_us)}", "stopped", "stop"
        # Some requests may become final even during an outage. The band then begins after the last
        # of them, so its label must not state the outage's full length.
        if served := [column for column in covered[1:-1] if finals[column]]:
            covered, names = covered[covered.index(served[-1]) + 1 :], names[1:]
        # The outage's first and last columns may also have bars, which the band must not cover.
        covered = [column for column in covered if not finals[column]] or covered
        if covered:
            styles = ("fail.word", "fail.fill") if outage.is_over else ("fail.pill", "solid")
            spans = labelled_band(UNABLE[0], names, covered[-1] + 1 - covered[0], *styles)
            line[covered[0] : covered[-1] + 1] = [
                (char, style) for text, style in spans for char in text
            ]
