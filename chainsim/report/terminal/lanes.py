"""The timeline of the short summary: a lane for the service, and one for each fault.

A lane names its nodes, and its remark says what they are, what happened to them, and when. A fault
that repeats has one lane, and so have like faults that begin and end together.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from textwrap import wrap
from typing import Final, NamedTuple

from rich.cells import cell_len
from rich.console import Console
from rich.text import Text

from chainsim.report.terminal.layout import shown_rows
from chainsim.results.service.periods import OUTAGE_STATES
from chainsim.results.story.faults import EVENTS, by_deed
from chainsim.results.story.opening import outage_length
from chainsim.results.story.recovery import Recovery
from chainsim.results.story.targets import Targets
from chainsim.results.summary import FaultLine, RunSummary
from chainsim.support.text.names import fit_names
from chainsim.support.text.prose import times
from chainsim.support.text.quantities import plural
from scenarios.schema import Scenario

MAX_LINES: Final = 6
"""The lines of all lanes. If there are too many faults, the last line counts the rest."""
NAME_CELLS: Final = 18
MIN_CELLS: Final = 12
"""The least length of a strip; a remark that leaves less room takes a second line."""
ABSENCES: Final = ("crash", "pause", "isolate", "partition", "late-start", "power-loss")
"""The kinds of fault that take a node away for their whole period."""
MARKS: Final = {
    "serving": ("━", "=", "green"),
    "closed": ("·", ".", "dim"),
    "unknown": ("?", "?", "dim"),
    **dict.fromkeys(("saturated", "impaired"), ("~", "~", "yellow")),
    **dict.fromkeys((*OUTAGE_STATES, "absent"), ("╳", "X", "red")),  # noqa: RUF001
}
"""The Unicode symbol, the ASCII symbol and the style of each state of a cell."""


class Lane(NamedTuple):
    """A line of the timeline. That of the service has no ``periods``."""

    name: str
    what: str
    when: str
    periods: Sequence[FaultLine]


def fault_lanes(summary: RunSummary, scenario: Scenario | None) -> list[Lane]:
    """A lane for each fault that had an effect, the worst first."""
    targets, outages = Targets(summary, scenario), summary.service.outages()
    lanes = []
    for (nodes, deed), periods in by_deed(summary, targets, scenario, targets.shown).items():
        when = _when(summary, periods) + targets.standby(periods)
        lanes.append(Lane(fit_names(nodes, NAME_CELLS), deed, when, periods))

    def gravity(lane: Lane) -> tuple[bool, int, bool, int]:
        first, spans = lane.periods[0], [_span(summary, period) for period in lane.periods]
        stopped_us = sum(
            max(0, min(until_us, outage.until_us) - max(from_us, outage.from_us))
            for from_us, until_us in spans
            for outage in outages
        )
        length_us = sum(until_us - from_us for from_us, until_us in spans)
        return first.hostile, stopped_us, first.kind in ABSENCES, length_us

    return sorted(lanes, key=gravity, reverse=True)


def timeline(
    summary: RunSummary, recovery: Recovery, scenario: Scenario | None, console: Console
) -> Iterator[Text]:
    """The axis and the lanes; nothing for a calm run."""
    service, end_us = summary.service, summary.service.length_us
    lanes = fault_lanes(summary, scenario)
    if not lanes and all(period.state == "serving" for period in service.periods):
        return
    indent = max(cell_len(name) for name in ("service", *(it.name for it in lanes))) + 4
    room = max(console.width - indent - MIN_CELLS - 2, MIN_CELLS)
    uptime = f"uptime {summary.measured.get('uptime_ppm') or 'unknown'}"
    if service.hours and service.outages():
        uptime += " of open hours"
    down = f"down for {outage_length(summary, recovery)}" if recovery.outages else ""
    top = Lane("service", uptime, down, ())
    heights = [len(_remark(lane, room)) for lane in lanes]
    lanes = [top, *_worst(lanes, heights, MAX_LINES - len(_remark(top, room)))]
    remarks = [_remark(lane, room) for lane in lanes]
    longest = max(cell_len(line) for lines in remarks for line in lines)
    cells = max(MIN_CELLS, console.width - indent - longest - 2)

    start, end = _time(summary, 0), _time(summary, end_us)
    yield Text(f"{'':{indent}}{start} {end.rjust(cells - len(start) - 1)}", "dim")
    for lane, (first, *further) in zip(lanes, remarks, strict=True):
        line = Text.assemble((f"  {lane.name}", "dim"))
        line.pad_right(indent - line.cell_len)
        states = _strip(summary, lane.periods, cells) if lane.periods else service.strip(cells)
        for symbol, plain, style in (MARKS[state] for state in states):
            line.append(plain if console.options.ascii_only else symbol, style)
        yield line.append(f"  {first}")
        for rest in further:
            yield Text(" " * (indent + cells + 2) + rest)


def _remark(lane: Lane, width: int) -> list[str]:
    """The lines of a lane's remark. Its times stay together."""
    if not lane.when:
        return [lane.what]
    lines = wrap(f"{lane.what},", width, break_on_hyphens=False)
    if cell_len(f"{lines[-1]} {lane.when}") <= width:
        return [*lines[:-1], f"{lines[-1]} {lane.when}"]
    return lines + wrap(lane.when, width, break_on_hyphens=False)


def _worst(lanes: list[Lane], heights: list[int], max_lines: int) -> list[Lane]:
    """The first lanes in the order of their times, and one that counts and draws the others."""
    count = shown_rows(heights, max_lines)
    shown = sorted(lanes[:count], key=lambda lane: lane.periods[0].from_us)
    if rest := lanes[count:]:
        periods = [period for lane in rest for period in lane.periods]
        shown.append(Lane("others", plural(len(rest), "more fault"), "", periods))
    return shown


def _span(summary: RunSummary, fault: FaultLine) -> tuple[int, int]:
    if fault.kind in EVENTS:
        return fault.from_us, fault.from_us
    return fault.from_us, summary.service.length_us if fault.until_us is None else fault.until_us


def _time(summary: RunSummary, at_us: int, since_us: int | None = None) -> str:
    """A time, with its day in a run of several real days, unless ``since_us`` is on that day."""
    clock = summary.clock
    local = clock.moment(at_us)
    is_one_day = clock.date(0) == clock.date(max(at_us, summary.service.length_us))
    is_same_day = since_us is not None and clock.date(since_us) == clock.date(at_us)
    if local is None or is_one_day or is_same_day:
        return clock.time(at_us)
    return f"{local.day} {local:%b} {clock.time(at_us)}"


def _when(summary: RunSummary, periods: Sequence[FaultLine]) -> str:
    if len(periods) == 2:  # one may lie inside the other
        return " and ".join(dict.fromkeys(_when(summary, [period]) for period in periods))
    from_us = periods[0].from_us
    until_us = max(_span(summary, period)[1] for period in periods)
    start = _time(summary, from_us)
    if any(it.until_us is None and it.kind not in EVENTS for it in periods):
        words = f"{start} to the end"
    elif start == _time(summary, until_us):
        words = f"at {start}"
    elif not periods[1:] and any(it.last_us == until_us for it in periods[0].deeds or ()):
        # These are the times of a cheat's acts; its fault may have begun earlier.
        words = f"first at {start}, last at {_time(summary, until_us, from_us)}"
    else:
        words = f"{start} to {_time(summary, until_us, from_us)}"
    return f"{times(len(periods))} within {words}" if periods[1:] else words


def _strip(summary: RunSummary, periods: Sequence[FaultLine], cells: int) -> list[str]:
    """The state of each cell. However short a period is, it takes a cell; an absence is on top."""
    length_us = max(summary.service.length_us, 1)
    states = ["serving"] * cells
    for period in sorted(periods, key=lambda period: period.kind in ABSENCES):
        from_us, until_us = _span(summary, period)
        last_us = min(max(from_us, until_us - 1), length_us - 1)
        for cell in range(from_us * cells // length_us, last_us * cells // length_us + 1):
            states[cell] = "absent" if period.kind in ABSENCES else "impaired"
    return states
