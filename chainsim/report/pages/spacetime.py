"""Draws the report's space-time diagram with Bokeh.

Time runs to the right, each node has a horizontal *lane*, and each message is a line from its
sender's lane to its receiver's. The messages come from a replay of the run. Without one, they come
from the *recording* (the stored trace), which may only say what each node signed.

``page.js`` finds the Bokeh renderers by name: ``messages/TYPE`` draws delivered messages,
``lost/TYPE`` lost ones, and ``signed/TYPE`` signatures if the recording has no messages.
"""

from typing import Any, Final

import msgspec
import numpy as np
from bokeh.layouts import column
from bokeh.models import (
    BooleanFilter,
    BoxZoomTool,
    CDSView,
    ColumnDataSource,
    CustomJSHover,
    FixedTicker,
    HoverTool,
    PanTool,
    Range1d,
    RangeTool,
    ResetTool,
    Span,
    TapTool,
    WheelZoomTool,
)

from chainsim.report.drawing import style
from chainsim.report.drawing.style import Stroke, Strokes, seconds
from chainsim.report.pages import backdrop
from chainsim.report.pages.backdrop import lanes_of, lowest
from chainsim.report.replay.messages import Flight
from chainsim.report.replay.observed import Observed
from chainsim.report.replay.recording import Recording
from chainsim.support.text.names import node_display_name
from chainsim.users_protocols.timeline.violation import with_failed_invariant
from consensus.declaration import Declaration

LANE: Final = 17
"""Pixels between client lanes, doubled for validators; reduced if there are many lanes."""

MAX_HEIGHT: Final = 900
MIN_HEIGHT: Final = 300

INITIAL_MESSAGES: Final = 300
"""Number of messages in the initial time window."""

STUB: Final = 0.4
"""Fraction of its path that is drawn for a message lost at sending."""

MAX_TOOLTIPS: Final = 3
"""Limit on the messages of one type that a tooltip lists, where many lie under the pointer."""

MAX_MARKS: Final = 6_000
"""Limit on the markers for executed blocks."""


class Diagram(msgspec.Struct, frozen=True):
    """The space-time figure, with the data for the page's controls."""

    model: Any
    types: tuple[tuple[str, int, int], ...]
    """For each message type: (type, messages drawn, lost messages among them)."""
    window: tuple[float, float]
    """The initial time window, in seconds."""


def draw_spacetime_diagram(observed: Observed) -> Diagram:
    """Draws a run's messages, with an overview strip for navigation."""
    span_s = seconds(observed.summary.virtual_time_us)
    lanes = lanes_of(observed)
    first, last = _initial_time_range(observed)
    shown = Range1d(first, last, bounds=(-0.05, span_s + 0.05), min_interval=1e-5)
    main = _empty_diagram(observed, lanes, shown)
    backdrop.draw_leader_bands(main, observed, lanes, span_s)
    backdrop.faults(main, observed, lanes)
    backdrop.outages(main, observed, lanes)
    backdrop.mark_settings_changes(main, observed, -1, backdrop.lowest(lanes))
    types = _draw_messages(main, observed, lanes)
    _add_message_tooltips(main)
    if observed.recording is not None and _has_only_signatures(observed):
        types = _draw_signed_messages(main, observed.protocol, observed.recording, lanes, types)
    _draw_blocks(main, observed, lanes)
    overview = _plot_overview(observed, shown)
    model = column(overview, main, sizing_mode="stretch_width", name="space-time")
    return Diagram(model, types, (first, last))


def _empty_diagram(observed: Observed, lanes: dict[str, int], x_range: Range1d) -> Any:
    """Creates the figure with its tools and labelled lanes, but without content."""
    height = min(MAX_HEIGHT, max(MIN_HEIGHT, 70 + LANE * (lowest(lanes) + 1)))
    wheel = WheelZoomTool(dimensions="width")
    main = style.timed(
        height,
        "",
        observed.summary,
        x_range=x_range,
        y_range=Range1d(lowest(lanes), -1),
        tools=[PanTool(), wheel, BoxZoomTool(dimensions="width"), ResetTool(), TapTool()],
        active_scroll=wheel,
        output_backend="webgl",
        name="messages",
    )
    step = -(-lowest(lanes) * 7 // height)  # label only as many lanes as fit
    main.yaxis.ticker = FixedTicker(ticks=list(lanes.values())[::step])
    main.yaxis.major_label_overrides = {
        lane: node_display_name(node) for node, lane in lanes.items()
    }
    main.yaxis.major_label_text_color = style.INK
    main.xgrid.grid_line_color = None
    return main


def _initial_time_range(observed: Observed) -> tuple[float, float]:
    """The time range, in seconds, that the message diagram shows when it opens.

    It starts just before the first violation. Without one, it uses the first fault, else the
    first view change, else the first message.
    """
    sent = [flight.sent_us for flight in observed.messages.flights.values()]
    if observed.recording is not None:
        signed = observed.recording.marks().values()
        sent = sorted([*sent, *(record.at_us for records in signed for record in records)])
    span_us = observed.summary.virtual_time_us
    changes = (moment.at_us for moment in observed.timeline.moments if moment.changes_view)
    faults = observed.summary.effective_faults
    at_us = faults[0].from_us if faults else next(changes, None)
    if first := with_failed_invariant(observed.summary, observed.scenario.expect).first_violation:
        at_us = first.at_us
    if at_us is None or not sent or at_us > sent[-1]:
        at_us = sent[0] if sent else 0
    # The window opens 15 ms early and spans INITIAL_MESSAGES messages. It lasts at least 60 ms,
    # and at most 2 s unless that would show fewer than a tenth of those messages.
    from_us = max(0, at_us - 15_000)
    after = [time for time in sent if time >= from_us]
    to_us = after[min(INITIAL_MESSAGES, len(after)) - 1] if after else from_us
    latest_us = max([from_us + 2_000_000, *after[: INITIAL_MESSAGES // 10]])
    to_us = min(max(to_us, from_us + 60_000), latest_us, max(span_us, 1000))
    return seconds(from_us), seconds(to_us)


def _draw_messages(
    main: Any, observed: Observed, lanes: dict[str, int]
) -> tuple[tuple[str, int, int], ...]:
    """Draws the messages, and returns their counts in the form of ``Diagram.types``."""
    by_type: dict[str, list[Flight]] = {}
    for flight in observed.messages.flights.values():
        by_type.setdefault(flight.type, []).append(flight)
    end_us = observed.summary.virtual_time_us
    # All-to-all traffic grows with the square of the lanes, so draw thinner lines.
    thinness = min(1.0, max(0.4, 20 / (len(lanes) or 1)))
    counts = []
    strokes = Strokes(observed.protocol)
    for kind in strokes.ordered(by_type):
        flights, look = by_type[kind], strokes.of(kind)
        arrived = [flight for flight in flights if not flight.lost]
        lost = [flight for flight in flights if flight.lost]
        if arrived:
            _segments(main, f"messages/{kind}", look, _columns(arrived, lanes, end_us), thinness)
        if lost:
            _losses(main, kind, look, _columns(lost, lanes, end_us), thinness)
        counts.append((kind, len(flights), len(lost)))
    return tuple(counts)


def _add_message_tooltips(main: Any) -> None:
    """Gives each message a tooltip, whose text ``page.js`` writes."""
    lines = [each for each in main.renderers if str(each.name).startswith(("messages/", "lost/"))]
    text = CustomJSHover(code="return describeMessage(special_vars.name, special_vars.index)")
    tool = HoverTool(renderers=lines, tooltips="@t0{custom}", limit=MAX_TOOLTIPS, **style.HOVER)
    tool.formatters = {"@t0": text}
    main.add_tools(tool)


def block_windows(observed: Observed) -> dict[int, tuple[float, float]]:
    """For each height, the time in seconds that the drawn proposals and votes for its block span.
    Those sent after its first execution don't count, since a validator may catch up much later."""
    executed_us: dict[int, int] = {}
    for heights in observed.timeline.heights.values():
        for at_us, height in heights:
            executed_us[height] = min(at_us, executed_us.get(height, at_us))
    protocol, contents = observed.protocol, observed.messages.contents
    types = {kind.TYPE for kind in (protocol.proposal, *protocol.votes)}
    windows: dict[int, tuple[float, float]] = {}
    for flight in observed.messages.flights.values():
        height = contents[flight.content]["sequence"]
        if flight.type in types and flight.sent_us <= executed_us.get(height, -1):
            start, end = windows.get(height, (seconds(flight.sent_us), 0.0))
            windows[height] = start, max(end, seconds(max(flight.ended_us, executed_us[height])))
    return windows


def _draw_signed_messages(
    main: Any,
    protocol: Declaration,
    recording: Recording,
    lanes: dict[str, int],
    types: tuple[tuple[str, int, int], ...],
) -> tuple[tuple[str, int, int], ...]:
    """Draws a dot for each signed message on its author's lane. A dashed line marks the time at
    which the replay stopped matching the recording. Returns the counts in ``types``, updated to
    count the dots."""
    marks, strokes, say = recording.marks(), Strokes(protocol), protocol.say
    for kind in strokes.ordered(marks):
        records = [record for record in marks[kind] if record.node in lanes]
        source = ColumnDataSource(
            {
                "t": np.array([record.at_us for record in records], dtype=np.float64) / 1e6,
                "y": np.array([lanes[record.node] for record in records], dtype=np.float32),
                "view": np.array([record.view for record in records], dtype=np.uint32),
                "sequence": np.array([record.sequence for record in records], dtype=np.float64),
                "digest": [record.digest.hex()[:8] for record in records],
            }
        )
        colour = strokes.of(kind).colour
        dots = main.scatter(
            "t", "y", source=source, size=6, color=colour, alpha=0.8, name=f"signed/{kind}"
        )
        what = f"{say('view')} @view, {say('sequence')} @sequence, digest @digest"
        style.add_tooltips(main, [dots], [(f"signed {kind}", what)], at="@t")
    if recording.diverges_us:
        end = seconds(recording.diverges_us)
        main.add_layout(
            Span(location=end, dimension="height", line_color=style.INK, line_dash="dashed")
        )
    counts = {kind: count for kind, count, _ in types}
    counts |= {kind: len(records) for kind, records in marks.items()}
    return tuple((kind, counts[kind], 0) for kind in strokes.ordered(counts))


def _losses(main: Any, kind: str, look: Stroke, columns: dict[str, Any], thinness: float) -> None:
    """Draws lost messages with a cross at the end; those lost at sending get a short stub."""
    starts, ends = columns["y0"], columns["y1"]
    at_once = columns["t1"] <= columns["t0"]
    columns["y1"] = np.where(at_once, starts + (ends - starts) * STUB, ends).astype(np.float32)
    source = _segments(main, f"lost/{kind}", look, columns, thinness, 0.5)
    main.scatter(
        "t1",
        "y1",
        source=source.data_source,
        view=source.view,
        name=f"crosses/{kind}",
        marker="x",
        size=7,
        line_color=style.INK,
        line_width=1.4,
        nonselection_line_alpha=0.3,
    )


def _columns(flights: list[Flight], lanes: dict[str, int], end_us: int) -> dict[str, Any]:
    """Returns the messages as Bokeh columns: each is a line from (t0, y0) to (t1, y1)."""
    ends = [flight.ended_us if flight.ended_us >= 0 else end_us for flight in flights]
    return {
        "t0": np.array([flight.sent_us for flight in flights], dtype=np.float64) / 1e6,
        "y0": np.array([lanes[flight.sender] for flight in flights], dtype=np.float32),
        "content": np.array([flight.content for flight in flights], dtype=np.uint32),
        "t1": np.array(ends, dtype=np.float64) / 1e6,
        "y1": np.array([lanes[flight.receiver] for flight in flights], dtype=np.float32),
    }


def _segments(
    main: Any,
    name: str,
    look: Stroke,
    columns: dict[str, Any],
    thinness: float,
    alpha: float = 0.75,
) -> Any:
    """Draws messages as line segments; ``thinness`` scales their width and opacity."""
    width, alpha = look.width * thinness, alpha * thinness
    return main.segment(
        "t0",
        "y0",
        "t1",
        "y1",
        source=ColumnDataSource(columns),
        view=CDSView(filter=BooleanFilter()),
        name=name,
        line_color=look.colour,
        line_dash=look.dash,
        line_width=width,
        line_alpha=alpha,
        selection_line_width=width + 2.5,
        selection_line_alpha=1.0,
        nonselection_line_alpha=0.25,
    )


def _draw_blocks(main: Any, observed: Observed, lanes: dict[str, int]) -> None:
    """Draws a square where a validator executed a block; in a long run, only for some heights."""
    rows = [
        (at_us, lanes[node], height)
        for node, heights in observed.timeline.heights.items()
        for at_us, height in heights[1:]
    ]
    every = -(-len(rows) // MAX_MARKS) or 1
    rows = [(at_us, lane, height) for at_us, lane, height in rows if height % every == 0]
    source = ColumnDataSource(
        {
            "t": np.array([row[0] for row in rows], dtype=np.float64) / 1e6,
            "y": np.array([row[1] for row in rows], dtype=np.float32),
            "height": np.array([row[2] for row in rows], dtype=np.uint32),
        }
    )
    marks = main.scatter(
        "t",
        "y",
        source=source,
        marker="square",
        size=7,
        fill_color="white",
        line_color=style.INK,
        line_width=1.2,
        nonselection_alpha=0.8,
        name="blocks",
    )
    style.add_tooltips(main, [marks], [("block executed", "@height")], at="@t")


def _has_only_signatures(observed: Observed) -> bool:
    """Whether the data comes from a recording that has signatures but no messages."""
    return observed.recording is not None and not observed.recording.traced


def _plot_overview(observed: Observed, shown: Range1d) -> Any:
    """Plots message or signature counts over the run, with a draggable time window."""
    work = observed.workload
    sent = [sum(bins[at] for bins in work.sent.values()) for at in range(work.bins)]
    label = "signed" if _has_only_signatures(observed) else "sent"
    overview = style.timed(110, label, observed.summary, tools="", name="overview")
    overview.yaxis.ticker.desired_num_ticks = 2
    width = seconds(work.bin_us)
    starts = [at * width for at in range(work.bins)]
    overview.quad(
        left=starts,
        right=[start + width for start in starts],
        bottom=0,
        top=sent,
        fill_color=style.BLUE,
        fill_alpha=0.55,
        line_color=None,
    )
    top = max([*sent, 1])
    overview.y_range = Range1d(0, top * 1.1)
    backdrop.hatch_faults(overview, observed, top * 1.1)
    tool = RangeTool(x_range=shown)
    tool.overlay.fill_color = style.INK
    tool.overlay.fill_alpha = 0.12
    tool.overlay.line_color = style.INK
    overview.add_tools(tool)
    overview.toolbar_location = None
    return overview
