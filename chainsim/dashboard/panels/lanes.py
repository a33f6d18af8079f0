"""The picture of a run: a lane for each validator, and below them throughput and waiting time."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from itertools import groupby, pairwise
from math import ceil
from typing import Final

from rich.cells import cell_len

from chainsim.dashboard.model.lanes import LaneState, Mark, Stretch, absent_stretches
from chainsim.dashboard.model.scene import Scene
from chainsim.dashboard.panels.fault_labels import fault_rows, period_words, time_words
from chainsim.dashboard.panels.rows import Row, Span, cells, heading, row, span
from chainsim.dashboard.panels.time_axis import TimeAxis, ticks, time_axis
from chainsim.dashboard.sentences.health import troubles
from chainsim.results.values.service.periods import OUTAGE_STATES
from chainsim.results.values.spans import NEVER_US
from chainsim.support.text.names import fit_names
from chainsim.support.text.prose import times
from chainsim.support.text.quantities import long_duration, per_second
from consensus.types import NodeId
from scenarios.values.units import HOUR_US

LOOKS: Final = {
    LaneState.DOWN: ("╳", "bad", "down"),  # noqa: RUF001
    LaneState.FROZEN: ("‖", "bad", "frozen"),
    LaneState.CHEATS: ("‼", "live", "Byzantine"),
    LaneState.BRANCH: ("A B", "bad", "fork's branch"),
    LaneState.CUT_OFF: ("░", "bad", "cut off"),
    LaneState.SIDE: ("1 2", "fault", "side of a split"),
    LaneState.CANNOT_VOTE: ("_", "bad", "can't vote"),
    LaneState.WAITS_ALONE: ("&", "warn", "waits alone for a new leader"),
    LaneState.REMOVED: ("'", "dim", "removed"),
    LaneState.IMPAIRED: ("~", "warn", "under a fault"),
    LaneState.LEADS: ("█", "spark", "leads"),
    LaneState.WANTS_LEADER: ("?", "warn", "wants new leader"),
    LaneState.CATCHES_UP: ("»", "primary", "catches up"),
    LaneState.VOTES: ("━", "ok", "votes"),
    LaneState.EXECUTES: ("▪", "ok", "executes"),
    LaneState.IDLE: ("·", "dim", "idle"),
}
"""The glyph, the style and the meaning of each state, in the order of the legend."""
OUTAGE: Final = ("✗", "alarm", "no service")
FOLD: Final = ("/", "dim", "idle hours")
NAMED_STYLES: Final = ("primary", "live", "warn")
"""Neighbouring sides and branches differ in colour as well as by their names."""
BARS: Final = " ▁▂▃▄▅▆▇█"
FRAME_ROWS: Final = 5
"""The rows of the title, the lowest charts, the axis and the legend."""
MAX_CHART_ROWS: Final = 3
MIN_WAIT_SCALE_US: Final = 5_000_000
"""The shortest wait that fills the chart, so that ordinary waits don't look like an outage."""
MAX_FAULT_ROWS: Final = 4
MIN_LANES: Final = 7
"""The number of rows reserved for lanes before the labels of faults may use more than one row."""
LABEL_CELLS: Final = range(20, 28)
"""The possible widths of the column of names."""

Lanes = dict[NodeId, list[Mark]]


def legend() -> list[tuple[str, str, str]]:
    """The glyph, the style and the meaning of everything that the picture can show."""
    return [OUTAGE, FOLD, *LOOKS.values()]


def named_style(name: str) -> str:
    """The style of a side, a branch or a version, from its digit or letter."""
    return NAMED_STYLES[ord(name) % len(NAMED_STYLES)]


def picture(scene: Scene, width: int, height: int, more: int = 0) -> list[Row]:
    """Draws the picture in at most ``height`` rows, which must exceed ``FRAME_ROWS`` by two. Spare
    rows go to the lanes first, then to the labels of faults, and then to the charts. Only
    labels may take ``more`` rows."""
    longest = max(cell_len(scene.info.name(node)) for node in scene.info.ids)
    label = max(LABEL_CELLS.start, min(longest + 4, LABEL_CELLS.stop, width * 3 // 10))
    axis = time_axis(scene, width - label)
    lanes = lanes_of(scene, axis)
    spare = height - FRAME_ROWS
    max_fault_rows = max(1, spare - min(len(lanes), MIN_LANES))
    faults, hidden = fault_rows(scene, axis, min(MAX_FAULT_ROWS, max_fault_rows + more))
    spare += max(0, len(faults) - max_fault_rows)
    groups = _groups(scene, lanes, spare - len(faults))
    spare -= len(faults) + len(groups)
    chart_rows = min(MAX_CHART_ROWS, 1 + spare // 2, max(2, height // 8))

    rows = [heading(_title(scene), width)]
    for index, labels in enumerate(faults):
        name = f"faults, {hidden} not shown" if hidden else "faults"
        rows.append(row(span(cells("" if index else f" {name}", label), "dim"), *labels))
    body: list[Row] = []
    for group in groups:
        marks = map(max, zip(*(lanes[node] for node in group), strict=True))
        body.append(row(*_name(scene, group, label), *_joined(_glyphs(marks, axis))))
    for name, glyphs in _charts(scene, axis, chart_rows):
        body.append(row(span(cells(f" {name}", label), "dim"), *_joined(glyphs)))
    scale = cells(f" {long_duration(axis.step_us)} per cell", label)
    states = {state for marks in lanes.values() for state, _ in marks}
    return [*rows, *body, row(span(scale, "dim"), ticks(scene, axis)), _legend(states, body, width)]


def _title(scene: Scene) -> str:
    """Says whether the service has stopped at any time, and when."""
    outages = scene.service.outages()
    if not outages:
        overload = ", but was overloaded" if scene.service.spans("saturated") else ""
        return f"Service has not stopped{overload}"
    longest = max(outages, key=lambda outage: outage.length_us)
    when = period_words(scene, longest.from_us, longest.until_us)
    if not longest.is_over:
        when = f"{time_words(scene, longest.from_us)} until now"
    count = f" {times(len(outages))}, longest" if outages[1:] else ""
    return f"Service stopped{count} from {when} ({longest.length})"


def lanes_of(scene: Scene, axis: TimeAxis) -> Lanes:
    """The marks of each validator in the columns up to the present."""
    further: dict[NodeId, list[Stretch]] = {node: [] for node in scene.info.ids}
    for line in scene.model.history.faults:
        # The trace has a fault's deeds only once it has ended.
        is_active = line.until_us is None
        for deeds in line.deeds or (scene.probe.deeds.get(line.index, ()) if is_active else ()):
            if deeds.first_us is not None and deeds.last_us is not None and deeds.node in further:
                cheats = deeds.first_us, deeds.last_us + 1, (LaneState.CHEATS, "")
                further[deeds.node].append(cheats)
    for node, stretch in absent_stretches(scene.voters):
        if node in further:  # a party can be a member without running a node
            further[node].append(stretch)
    if fork := scene.fork:
        for branch in fork.branches:
            for node in branch.validators:
                since_us = scene.lanes.reached_us(node, fork.height)
                further[node].append((since_us, NEVER_US, (LaneState.BRANCH, branch.name[-1])))
    return {node: scene.lanes.lane(node, axis.edges_us, own) for node, own in further.items()}


def _groups(scene: Scene, lanes: Lanes, height: int) -> list[list[NodeId]]:
    """The validators of each row. If rows are short, those that are not well now come first, each
    in its own row or else by state. The others share rows if they have had the same troubles."""
    if len(lanes) <= height:
        return [[node] for node in lanes]
    selected, states = scene.info.ids[scene.selected], troubles(scene)
    unwell: dict[object, list[NodeId]] = {}
    well: dict[object, list[NodeId]] = {}
    worst: dict[NodeId, LaneState] = {}
    has_own_rows = len(states) < height
    for node, marks in lanes.items():
        past = {column: mark for column, mark in enumerate(marks) if _is_trouble(mark)}
        worst[node] = max(past.values(), default=(LaneState.IDLE, ""))[0]
        side = marks[-1][1] if marks else ""  # of a split or a fork
        if node in states:
            unwell.setdefault(node if has_own_rows else (states[node], side), []).append(node)
        else:
            key = node if node in (selected, scene.primary) else tuple(past.items())
            well.setdefault(key, []).append(node)
    first, rest = (
        sorted(part.values(), key=lambda group: (-worst[group[0]], len(group)))
        for part in (unwell, well)
    )
    rest = _fitted(rest, max(1, height - len(first)), selected)
    first = _fitted(first, max(1, height - len(rest)), selected)
    return _fitted(first + rest, height, selected)


def _fitted(groups: list[list[NodeId]], height: int, selected: NodeId) -> list[list[NodeId]]:
    """Joins the last groups until there is a row for each."""
    while len(groups) > height:
        # The keys act on the selected validator, so it keeps its row while there is another one.
        joinable = [group for group in groups if group != [selected] or height == 1]
        joinable[-2].extend(joinable[-1])
        groups.remove(joinable[-1])
    return groups


def _is_trouble(mark: Mark) -> bool:
    return mark[0] >= LaneState.WAITS_ALONE or mark[0] == LaneState.IMPAIRED


def _name(scene: Scene, group: list[NodeId], width: int) -> Row:
    is_selected = group == [scene.info.ids[scene.selected]]
    name = scene.info.name(group[0])
    if group[1:]:
        name = fit_names([scene.info.name(it) for it in scene.info.ids if it in group], width - 4)
    return row(
        span("▸" if is_selected else " ", "strong"),
        span("★ " if group == [scene.primary] else "  ", "primary"),
        span(cells(name, width - 4), "selected" if is_selected else ""),
        " ",
    )


def _glyphs(marks: Iterable[Mark], axis: TimeAxis) -> Iterator[Span]:
    for column, (state, name) in enumerate(marks):
        if name:
            yield name, named_style(name)
        elif state <= LaneState.LEADS and axis.is_folded(column):
            yield FOLD[:2]
        else:
            yield LOOKS[state][:2]


def _joined(glyphs: Iterable[Span]) -> Iterator[Span]:
    """Joins equal neighbours, because painting takes time for each span."""
    for (glyph, style), same in groupby(glyphs):
        yield glyph * len(list(same)), style


def _charts(scene: Scene, axis: TimeAxis, height: int) -> Iterator[tuple[str, list[Span]]]:
    """The label and the cells of each row of both charts. One shows the requests that became final
    and the outages, and the other the longest wait, including that of open requests."""
    finals, waits_us = scene.lanes.finals(axis.edges_us), scene.lanes.waits_us(axis.edges_us)
    rate = per_second(max(finals) * HOUR_US // axis.step_us) if any(finals) else "0/s"
    throughput = _bars(finals, height, "ok")
    outages = scene.service.spans(*OUTAGE_STATES)
    for column, times_us in enumerate(pairwise(axis.edges_us) if outages else ()):
        if outages.within(*times_us):
            throughput[-1][column] = OUTAGE[:2]
    wait = long_duration(max(waits_us))
    names = [f"final, max {rate}"], [f"wait, max {wait}"]
    if height > 1:
        names = ["throughput", f"  max {rate}", ""], ["waiting time", f"  max {wait}", ""]
    yield from zip(names[0], throughput, strict=False)
    yield from zip(names[1], _bars(waits_us, height, "warn", MIN_WAIT_SCALE_US), strict=False)


def _bars(values: Sequence[int], height: int, style: str, min_top: int = 1) -> list[list[Span]]:
    """The rows of a bar chart from the top down. Any value above zero has a bar."""
    steps, top = len(BARS) - 1, max(min_top, *values)
    lengths = [ceil(value * steps * height / top) for value in values]
    rows = []
    for level in reversed(range(height)):
        parts = (min(steps, max(0, length - level * steps)) for length in lengths)
        rows.append([(BARS[part], style) for part in parts])
    return rows


def _legend(states: set[LaneState], body: list[Row], width: int) -> Row:
    """One line on the glyphs that are in sight, with the troubles first."""
    drawn = {(text[:1], style) for one in body for text, style in one}
    looks = [look for look in (OUTAGE, FOLD) if look[:2] in drawn]
    looks += [look for state, look in LOOKS.items() if state in states]
    spans: list[Span] = []
    for glyph, style, meaning in looks:
        width -= len(f" {glyph} {meaning}")
        if width >= 0:
            spans.append(span(" "))
            spans += (span(mark, named_style(mark) if mark.isalnum() else style) for mark in glyph)
            spans.append(span(f" {meaning}", "dim"))
    return row(*spans)
