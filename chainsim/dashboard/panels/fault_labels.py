"""The labels above the lanes, which name each past, active or planned fault where it begins."""

from __future__ import annotations

from bisect import bisect_right
from collections import defaultdict

from rich.cells import cell_len

from chainsim.dashboard.model.facts import PlannedFault
from chainsim.dashboard.model.scene import Scene
from chainsim.dashboard.panels.rows import Row, row, span, wrapped
from chainsim.dashboard.panels.time_axis import TimeAxis
from chainsim.dashboard.sentences.fault_phrases import fault_phrase
from chainsim.report.wording.network.faults import EVENTS
from chainsim.results.figures.highlights.fault_lines import until_restarts
from chainsim.results.values.nodes import FaultLine
from chainsim.results.values.spans import NEVER_US

Label = tuple[int, str, str]
"""The time at which a label starts, its text and its style."""
Line = dict[range, tuple[str, str]]
"""The text and the style of the labels in one row, by their columns."""


def fault_rows(scene: Scene, axis: TimeAxis, height: int) -> tuple[list[Row], int]:
    """Packs the labels into at most ``height`` rows; also returns how many found no room."""
    starts_us = axis.starts_us()
    labels = _labels(scene, starts_us[0])
    lines: list[Line] = [{} for _ in range(height)]
    hidden = 0
    for number, (at_us, words, style) in enumerate(labels, 1):
        column = max(0, bisect_right(starts_us, at_us) - 1)
        if style == "dim" and column + cell_len(words) >= axis.columns:
            # A planned time may lie beyond the axis, so the label doesn't point at it.
            column, texts = max(0, axis.columns - cell_len(words)), [words]
        else:
            # A label is continued below only in rows that the later labels can't need.
            spare = lines.count({}) - (len(labels) - number)
            first, *rest = wrapped(words, axis.columns - column - 1, max(1, spare))
            texts = [f"┌{first}", *(f"│{text}" for text in rest)]
        if not _place(lines, column, texts, style):
            hidden += 1
    rows = []
    for line in filter(None, lines):
        spans, used = [], 0
        for place in sorted(line, key=lambda place: place.start):
            spans += [span(" " * (place.start - used)), line[place]]
            used = place.start + cell_len(line[place][0])
        rows.append(row(*spans))
    return rows, hidden


def _place(lines: list[Line], column: int, texts: list[str], style: str) -> bool:
    """Puts a label's ``texts`` into the first rows that have room; False if there are none."""
    place = range(column, column + max(map(cell_len, texts)) + 1)
    for top in range(len(lines) - len(texts) + 1):
        own = lines[top : top + len(texts)]
        if all(place.stop <= it.start or it.stop <= place.start for line in own for it in line):
            for line, text in zip(own, texts, strict=True):
                line[place] = text, style
            return True
    return False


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
            text = f"planned: {fault_phrase(scene, index, ())}"
            if fault.from_us is not None:
                text += f" at {time_words(scene, fault.from_us)}"
            planned.append((NEVER_US if fault.from_us is None else fault.from_us, text, "dim"))
    return [*active, *sorted(ended, reverse=True), *sorted(planned)]


def _begun(scene: Scene, fault: PlannedFault, periods: list[FaultLine]) -> str:
    """Names a fault that has begun, with the nodes that it has hit and its times."""
    text = fault_phrase(scene, periods[0].index, periods)
    first_us = periods[0].from_us
    last_us = max(NEVER_US if line.until_us is None else line.until_us for line in periods)
    # A change that is proposed takes effect later, and the trace says so only at the run's end.
    is_known = scene.mode == "OVER" or fault.kind not in EVENTS
    if is_known and all(line.no_effect for line in periods):
        return f"{text}: no effect"
    if fault.kind in EVENTS or first_us == last_us:
        return f"{text} at {time_words(scene, first_us)}"
    if last_us == NEVER_US:
        return f"{text} since {time_words(scene, first_us)}"
    repeats = " repeatedly" if fault.repeats else ""
    return f"{text}{repeats}, {period_words(scene, first_us, last_us)}"


def period_words(scene: Scene, from_us: int, until_us: int) -> str:
    """A period, such as ``5 s to 13 s`` or ``Thu 15:00 to 16:30``."""
    clock = scene.info.clock
    is_one_day = clock.date(from_us) == clock.date(until_us)
    end = clock.time(until_us) if is_one_day else time_words(scene, until_us)
    return f"{time_words(scene, from_us)} to {end}"


def time_words(scene: Scene, at_us: int) -> str:
    """A time, with its day unless that is today."""
    clock = scene.info.clock
    if clock.is_real and clock.date(at_us) != scene.today:
        return f"{clock.date(at_us):%a} {clock.time(at_us)}"
    return clock.time(at_us)
