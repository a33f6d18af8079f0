"""The dashboard's bar charts: the requests offered and served, their backlog, and their wait.

They stand below the *lanes* (the validators' timelines), and share their time axis. An outage is
drawn as a *band*, a labelled strip in the bottom row of the served requests.
"""

from bisect import bisect_left
from collections.abc import Sequence
from functools import cache
from itertools import groupby, pairwise
from typing import Final, NamedTuple

from chainsim.dashboard.model.scene import Scene
from chainsim.dashboard.panels.lanes import UNABLE, Columns, labelled_band
from chainsim.dashboard.panels.palette import SHADES
from chainsim.dashboard.panels.rows import Row, Span, cells, fitting, row
from chainsim.dashboard.panels.time_axis import TimeAxis
from chainsim.dashboard.sentences.wording import short_rate, short_wait
from chainsim.support.text.quantities import long_duration, plural
from scenarios.values.units import HOUR_US

BARS: Final = " ▁▂▃▄▅▆▇█"
STEPS: Final = len(BARS) - 1
"""A cell has this many steps of height, and a bar's length is counted in those steps."""
MIN_WAIT_SCALE_US: Final = 5_000_000
"""The shortest wait that fills the chart, so that ordinary waits don't look like an outage."""
MIN_BACKLOG_SCALE: Final = 20
"""The smallest backlog that fills the chart. At higher rates, it is the requests of
``MIN_WAIT_SCALE_US``."""


class Chart(NamedTuple):
    """A chart's rows from the top down, and its label."""

    titles: tuple[str, ...]
    """From the longest to the shortest."""
    figure: str
    bars: list[list[Span]]


def charts(scene: Scene, axis: TimeAxis, columns: Columns, height: int) -> list[Row]:
    """Draws the charts in ``height`` rows together."""
    rows = []
    for titles, figure, bars in _charts(scene, axis, height, columns.labels - columns.name):
        title = cells(f"   {fitting(titles, columns.name - 4)}", columns.name)
        label = title + cells(figure, columns.labels - columns.name)
        for line in bars:
            # Join neighbouring cells that look the same into one span.
            joined = [(glyph * len(list(same)), style) for (glyph, style), same in groupby(line)]
            # The label stands at the foot, where even the lowest bars are.
            head = label if line is bars[-1] else " " * columns.labels
            rows.append((*row(head + " " * (columns.lane - axis.columns)), *joined))
    return rows


def _charts(scene: Scene, axis: TimeAxis, height: int, figure_width: int) -> list[Chart]:
    """The charts from the top down. Three rows have no room for the waits, and two rows none for
    the offered requests. The figures come from ``scene.load``, so they don't depend on the axis."""
    log, load, edges_us = scene.lanes.requests.load, scene.load, axis.edges_us
    if scene.mode == "OVER":
        # Like the summary, the charts leave out the extra time that the checks took.
        edges_us = [min(edge_us, scene.reading.requests.end_us + 1) for edge_us in edges_us]
    arrived = [bisect_left(log.arrived_us, edge_us) for edge_us in edges_us]
    final = [bisect_left(log.final_us, edge_us) for edge_us in edges_us]
    left, due = final, arrived
    if len(log.left_us) > len(log.final_us):
        left = [bisect_left(log.left_us, edge_us) for edge_us in edges_us]
        due = [log.offered_before(edge_us) for edge_us in edges_us]
    offers = [last - first for first, last in pairwise(due)]
    finals = [last - first for first, last in pairwise(final)]
    backlogs = [came - went for came, went in zip(arrived[1:], left[1:], strict=True)]
    offered, served = short_rate(load.offered_per_hour), short_rate(load.served_per_hour)
    total, backlog = "", plural(backlogs[-1], "request")
    if scene.mode == "OVER":
        offered, served, total = f"{due[-1]:,}", f"{final[-1]:,}", " in all"
        # Each offered request was served, is in the backlog, or was given up.
        if given_up := bisect_left(log.given_up_us, edges_us[-1]):
            rest_of_offer = f"{backlogs[-1]:,} + {given_up:,}"
            backlog = fitting((f"{rest_of_offer} given up", f"{rest_of_offer} lost"), figure_width)
    served += f" of {offered}" if height < 3 else total

    # The two rates have the same height and scale. "meter", "flow" and "heat" are colour gradients.
    rate_rows, top = max(1, (height + 2) // 4), max(1, *offers, *finals)
    flow = _bars(finals, rate_rows, "flow", top)
    _mark_outages(scene, axis, finals, flow[-1])
    shown = [Chart(("requests served", "served"), served, flow)]
    if height >= 3:
        bars = _bars(offers, rate_rows, "meter", top)
        shown.insert(0, Chart(("requests offered", "offered"), offered + total, bars))
    rest = height - len(shown) * rate_rows
    usual = load.served_per_hour * MIN_WAIT_SCALE_US // HOUR_US
    bars = _bars(backlogs, rest - rest // 2, "heat", max(MIN_BACKLOG_SCALE, usual, *backlogs))
    shown.append(Chart(("backlog",), backlog, bars))
    if rest > 1:
        waits_us = scene.lanes.requests.waits_us(edges_us)  # including those of open requests
        bars = _bars(waits_us, rest // 2, "heat", max(MIN_WAIT_SCALE_US, *waits_us))
        shown.append(
            Chart(("wait for finality", "wait"), f"peak {short_wait(max(waits_us))}", bars)
        )
    return shown


def _bars(values: Sequence[int], height: int, gradient: str, top: int) -> list[list[Span]]:
    """Return the rows of a bar chart from the top down. Any value above zero has a bar, and the
    full height stands for ``top``."""
    lengths = [-(-value * STEPS * height // top) for value in values]
    return [[cell_of[length] for length in lengths] for cell_of in _cells(height, gradient)]


@cache
def _cells(height: int, gradient: str) -> list[list[Span]]:
    """For each row of a chart from the top down: its cell for each length of a bar."""
    rows = []
    for level in reversed(range(height)):
        line = []
        for length in range(STEPS * height + 1):
            part = min(STEPS, max(0, length - level * STEPS))
            shade = (level * STEPS + part) * SHADES // (STEPS * height)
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
