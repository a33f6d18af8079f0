"""The labels above the lanes, which name each past, active or planned fault where it begins."""

from __future__ import annotations

from bisect import bisect_right
from collections import defaultdict
from typing import Final

from rich.cells import cell_len

from chainsim.dashboard.model.facts import PlannedFault
from chainsim.dashboard.model.scene import Scene
from chainsim.dashboard.panels.rows import Row, cells, row, span
from chainsim.dashboard.panels.time_axis import TimeAxis
from chainsim.report.wording.network.faults import EVENTS
from chainsim.results.figures.highlights.fault_lines import until_restarts
from chainsim.results.values.nodes import FaultLine
from chainsim.results.values.spans import NEVER_US
from chainsim.support.text.names import fit_names, shown_node

NAME_CELLS: Final = 24

Label = tuple[int, str, str]
"""The time at which a label points, its text and its style."""


def fault_rows(scene: Scene, axis: TimeAxis, height: int) -> tuple[list[Row], int]:
    """Packs the labels into at most ``height`` rows; also returns how many found no room."""
    starts_us = axis.starts_us()
    lines: list[dict[range, tuple[str, str]]] = [{} for _ in range(height)]
    hidden = 0
    for at_us, words, style in _labels(scene, starts_us[0]):
        column, text = _placed(words, max(0, bisect_right(starts_us, at_us) - 1), axis.columns)
        place = range(column, column + cell_len(text) + 1)
        for line in lines:
            if all(place.stop <= other.start or other.stop <= place.start for other in line):
                line[place] = text, style
                break
        else:
            hidden += 1
    rows = []
    for line in filter(None, lines):
        spans, used = [], 0
        for place in sorted(line, key=lambda place: place.start):
            spans += [span(" " * (place.start - used)), line[place]]
            used = place.start + cell_len(line[place][0])
        rows.append(row(*spans))
    return rows, hidden


def _placed(words: str, column: int, columns: int) -> tuple[int, str]:
    """The first column and the text of a label that points at ``column`` with one of its ends."""
    length = cell_len(words)
    if column + length < columns:
        return column, f"┌{words}"
    if length <= column:
        return column - length, f"{words}┐"
    # The label has its times, so it can do without pointing at them.
    return max(0, columns - length), cells(words, min(length, columns))


def _labels(scene: Scene, from_us: int) -> list[Label]:
    """The labels of the active faults, of those that ended after ``from_us``, and of the planned
    ones. The first ones get room first."""
    history, periods = scene.model.history, defaultdict[int, list[FaultLine]](list)
    for line in history.faults:
        if line.began:
            periods[line.index].extend(until_restarts(line, history))
    active: list[Label] = []
    ended: list[Label] = []
    planned: list[Label] = []
    for index, fault in enumerate(scene.info.faults):
        style = "live" if fault.live else "fault"
        if own := periods[index]:
            label = own[0].from_us, _begun(scene, fault, own), style
            if any(line.until_us is None for line in own):
                active.append(label)
            elif max(line.until_us or 0 for line in own) >= from_us:
                ended.append(label)
        elif scene.mode != "OVER":
            text = f"planned: {fault.kind} {fault.what}".rstrip()
            if fault.from_us is not None:
                text += f" at {_time(scene, fault.from_us)}"
            planned.append((NEVER_US if fault.from_us is None else fault.from_us, text, "dim"))
    return [*active, *sorted(ended, reverse=True), *sorted(planned)]


def _begun(scene: Scene, fault: PlannedFault, periods: list[FaultLine]) -> str:
    """Names a fault that has begun, with the nodes that it has hit and its times."""
    nodes = dict.fromkeys(node for line in periods for node in line.nodes)
    who = fit_names([shown_node(scene.info.name(node)) for node in nodes], NAME_CELLS)
    if fault.kind == "partition":
        who = cells(fault.what, NAME_CELLS).rstrip()
    text = f"{fault.behaviour or fault.kind} {who}".rstrip()
    first_us = periods[0].from_us
    last_us = max(NEVER_US if line.until_us is None else line.until_us for line in periods)
    if all(line.no_effect for line in periods):
        return f"{text} did nothing"
    if fault.kind in EVENTS or first_us == last_us:
        return f"{text} at {_time(scene, first_us)}"
    if last_us == NEVER_US:
        return f"{text} since {_time(scene, first_us)}"
    repeats = " repeatedly" if fault.repeats else ""
    return f"{text}{repeats}, {period_words(scene, first_us, last_us)}"


def period_words(scene: Scene, from_us: int, until_us: int) -> str:
    """A period, such as ``5 s to 13 s`` or ``Thu 15:00 to 16:30``."""
    clock = scene.info.clock
    is_one_day = clock.date(from_us) == clock.date(until_us)
    end = clock.time(until_us) if is_one_day else _time(scene, until_us)
    return f"{_time(scene, from_us)} to {end}"


def _time(scene: Scene, at_us: int) -> str:
    clock = scene.info.clock
    if clock.is_real and clock.date(at_us) != scene.today:
        return f"{clock.date(at_us):%a} {clock.time(at_us)}"
    return clock.time(at_us)
