"""Draws the timeline in a run's terminal summary with characters.

The timeline has a *lane* for the network's service, and one for each fault. A lane is a name, a
*strip* with one character (*cell*) per slice of time, and a *remark* on what happened and when::

    service  ======XXXX======  what happened, when

Faults that don't fit into ``MAX_LINES`` share the lane ``others``.
"""

from collections.abc import Iterator
from textwrap import wrap
from typing import Final

from rich.cells import cell_len
from rich.console import Console
from rich.text import Text

from chainsim.report.terminal.layout import shown_rows
from chainsim.report.wording.summary.lanes import Lane, Timeline
from chainsim.results.values.service.periods import OUTAGE_STATES
from chainsim.results.values.summary import RunSummary

MAX_LINES: Final = 8
"""Limit on the lines of all lanes together. With too many faults, the last line counts the rest."""
MIN_CELLS: Final = 12
"""The least length of a strip; a remark that leaves less room takes a second line."""
MARKS: Final = {
    "serving": ("━", "=", "green"),
    "closed": ("·", ".", "dim"),
    "unknown": ("?", "?", "dim"),
    "changed": ("▲", "^", "cyan"),
    "blank": (" ", " ", ""),
    **dict.fromkeys(("saturated", "impaired"), ("~", "~", "yellow")),
    **dict.fromkeys((*OUTAGE_STATES, "absent"), ("╳", "X", "red")),  # noqa: RUF001
}
"""The Unicode symbol, the ASCII symbol and the style of each state of a cell."""


def timeline_lines(summary: RunSummary, timeline: Timeline, console: Console) -> Iterator[Text]:
    """Yields the line of the time axis, and then the lines of each lane."""
    # These lanes are always shown, however many faults there are.
    fixed = (timeline.service, *timeline.settings, *timeline.standbys)
    indent = max(cell_len(lane.name) for lane in (*fixed, *timeline.faults)) + 4
    # The strips must be at least as wide as the axis's two labels, or the times would not line up.
    min_cells = max(MIN_CELLS, len(" ".join(timeline.short_ends)))
    remark_width = max(console.width - indent - min_cells - 2, MIN_CELLS)
    free_lines = MAX_LINES - sum(len(_remark(lane, remark_width)) for lane in fixed)
    count = shown_rows([len(_remark(lane, remark_width)) for lane in timeline.faults], free_lines)
    lanes = timeline.lanes(count, remark_width)
    remarks = [_remark(lane, remark_width) for lane in lanes]
    longest = max(cell_len(line) for lines in remarks for line in lines)
    cells = max(min_cells, console.width - indent - longest - 2)

    start, end = timeline.start, timeline.end
    if len(f"{start} {end}") > cells:
        start, end = timeline.short_ends
    yield Text(f"{'':{indent}}{start}{end.rjust(cells - len(start))}", "dim")
    for lane, (first, *other_lines) in zip(lanes, remarks, strict=True):
        line = Text.assemble((f"  {lane.name}", "dim"))
        line.pad_right(indent - line.cell_len)
        for state in timeline.states(summary, lane, cells):
            symbol, plain, style = MARKS[state]
            line.append(plain if console.options.ascii_only else symbol, style)
        yield line.append(f"  {first}")
        for rest in other_lines:
            yield Text(" " * (indent + cells + 2) + rest)


def _remark(lane: Lane, width: int) -> list[str]:
    """Wraps a lane's remark ("what, when") to ``width``. The "when" part starts a new line unless
    all of it fits after the "what" part."""
    if not lane.when:
        return wrap(lane.what, width, break_on_hyphens=False)
    lines = wrap(f"{lane.what},", width, break_on_hyphens=False)
    if cell_len(f"{lines[-1]} {lane.when}") <= width:
        return [*lines[:-1], f"{lines[-1]} {lane.when}"]
    return lines + wrap(lane.when, width, break_on_hyphens=False)
