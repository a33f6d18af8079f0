"""Draws the background of the report's space-time diagram: leaders, faults and outages.

In that diagram, time runs to the right, and each node has a horizontal *lane*, between which the
messages are drawn. ``main`` is its Bokeh figure, and ``observed`` holds the data of the run.
"""

from typing import Any, Final

from chainsim.report.drawing import style
from chainsim.report.drawing.style import seconds
from chainsim.report.replay.observed import Observed
from chainsim.report.wording.network.faults import drawn_faults, drawn_span
from chainsim.report.wording.network.settings_changes import setting_clauses
from chainsim.results.history.run_history import Lead
from chainsim.results.values.service.periods import OUTAGE_STATES, Period, State
from chainsim.results.values.summary import RunSummary
from chainsim.support.text.names import node_display_name
from consensus.declaration import Declaration

Box = tuple[str, float, float, float, float]
"""A labelled rectangle, with the fields of ``COLUMNS``. Left and right are in seconds."""
COLUMNS: Final = ("text", "left", "right", "top", "bottom")

IMPAIRMENTS: Final[dict[str, tuple[State, ...]]] = {
    "no service": OUTAGE_STATES,
    "slow service": ("saturated",),
    "service unknown": ("unknown",),
}
"""Legend label -> the states of the network's service that are shaded under it."""


def lanes_of(observed: Observed) -> dict[str, int]:
    """The y coordinate of each node's lane. Validators come first, with double spacing; a
    validator's twin (a second process with its key) lies directly below it."""
    count = len(observed.validators)
    lanes: dict[str, int] = {}
    for number, node in enumerate(observed.nodes):
        if node.endswith("'"):  # v1' is the twin of v1
            lanes[node] = lanes[node[:-1]] + 1
        else:
            lanes[node] = number + min(number, count)
    return lanes


def lowest(lanes: dict[str, int]) -> int:
    """The y coordinate just below the last lane."""
    return max(lanes.values(), default=0) + 1


def _draw_boxes(main: Any, name: str, boxes: list[Box], label: str = "", **look: Any) -> None:
    """Draws boxes behind the messages, with ``label`` and each box's text as a tooltip."""
    source = style.table(COLUMNS, boxes)
    quads = main.quad(*COLUMNS[1:], source=source, level="underlay", name=name, **look)
    style.add_tooltips(main, [quads], [(label, "@text")])


def draw_leader_bands(main: Any, observed: Observed, lanes: dict[str, int], span_s: float) -> None:
    """Draws a band on each leader's lane, from the start of its view to the start of the next."""
    leads = observed.timeline.history.leads
    ends = [*(seconds(lead.at_us) for lead in leads[1:]), span_s]
    boxes = [
        (_leader_label(lead, observed.protocol), seconds(lead.at_us), end, y - 0.45, y + 0.45)
        for lead, end in zip(leads, ends, strict=True)
        if (y := lanes.get(lead.node)) is not None
    ]
    _draw_boxes(main, "primaries", boxes, fill_color="#ffd97a", fill_alpha=0.55, line_color=None)


def _leader_label(lead: Lead, protocol: Declaration) -> str:
    epoch = f" of epoch {lead.epoch}" if lead.epoch else ""
    role = "leader of term" if protocol.elects else "primary of view"
    return protocol.say(f"{role} {lead.view}{epoch}")


def faults(main: Any, observed: Observed, lanes: dict[str, int]) -> None:
    """Hatches each fault over the affected nodes' lanes, or over all lanes if it is global."""
    boxes: list[Box] = []
    for fault in drawn_faults(observed.summary):
        left, right = map(seconds, drawn_span(fault, observed.summary.virtual_time_us))
        hit = sorted(lanes[node] for node in fault.nodes if node in lanes)
        spans = [(lane - 0.8, lane + 0.8) for lane in hit]
        if not hit or len(hit) >= len(observed.validators):
            spans = [(-1, lowest(lanes))]
        boxes += [(fault.label, left, right, *span) for span in spans]
    boxes = style.longest(boxes)
    look = {"hatch_alpha": 0.16, "hatch_scale": 14, "line_color": style.RED, "line_alpha": 0.5}
    _draw_boxes(main, "faults", boxes, "fault", **style.FAULT, **look)
    names = [(left, top, text) for text, left, _, top, _ in boxes]
    place = {"text_baseline": "top", "y_offset": 2, "level": "annotation"}
    style.labels(main, names, 11, text_color=style.RED, **place)


def shade_impaired_service(drawn: Any, summary: RunSummary) -> list[Period]:
    """Shades the periods of impaired service behind any chart over time, and returns them."""
    service = summary.service.measured
    impaired, _ = service.longest_impaired(style.MAX_BOXES)
    # The time in which the network first starts up is not shaded as an outage.
    start_up = [outage for outage in service.outages() if outage.is_start_up(summary.faults)]
    impaired = [span for span in impaired if not any(span in outage.periods for outage in start_up)]
    for label, states in IMPAIRMENTS.items():
        spans = [
            (seconds(span.from_us), seconds(span.until_us))
            for span in impaired
            if span.state in states
        ]
        if spans:
            # The outline shows an outage of minutes on an axis of days.
            look = {"color": style.STATES[states[-1]], "fill_alpha": 0.2, "line_alpha": 0.4}
            source = style.table(("x0", "x1"), spans)
            drawn.vstrip("x0", "x1", source=source, legend_label=label, name=label, **look)
    return impaired


def hatch_faults(drawn: Any, observed: Observed, top: float, **options: Any) -> list[Box]:
    """Hatches each fault's period behind any chart over time, up to y = ``top``. Returns the boxes,
    so that the caller can label them."""
    names, end_us = observed.names, observed.summary.virtual_time_us
    boxes: list[Box] = []
    for fault in drawn_faults(observed.summary):
        left, right = map(seconds, drawn_span(fault, end_us))
        boxes.append((names.fault(fault), left, right, top, 0))
    boxes = style.longest(boxes)
    if boxes:
        # The outline shows a fault that took only a moment.
        look = {"hatch_alpha": 0.12, "line_color": style.RED, "line_alpha": 0.3}
        drawn.quad(
            *COLUMNS[1:], source=style.table(COLUMNS, boxes), **style.FAULT, **look, **options
        )
    return boxes


def mark_settings_changes(
    drawn: Any, observed: Observed, bottom: float, top: float, **options: Any
) -> list[float]:
    """Draws a vertical line on a chart over time where each change of the consensus settings took
    effect, with the change as its tooltip. Returns their times in seconds."""
    marks = [
        ("; ".join(setting_clauses(change)), seconds(change.at_us))
        for change in observed.summary.settings_changes
        if change.at_us is not None
    ]
    if marks:
        source = style.table(("text", "x"), marks)
        look = {"color": style.BLUE, "line_width": 2, "line_dash": "dashed"}
        lines = drawn.segment(
            "x", bottom, "x", top, source=source, name="settings", **look, **options
        )
        style.add_tooltips(drawn, [lines], [("settings", "@text")])
    return [time for _, time in marks]


def outages(main: Any, observed: Observed, lanes: dict[str, int]) -> None:
    """Draws grey boxes for the periods in which a process is down or paused."""
    boxes = [
        (
            f"{node_display_name(node)} is {state}",
            seconds(from_us),
            seconds(until_us),
            y - 0.8,
            y + 0.8,
        )
        for node, state, from_us, until_us in observed.timeline.outages(
            observed.summary.virtual_time_us
        )
        if (y := lanes.get(node)) is not None
    ]
    _draw_boxes(
        main,
        "outages",
        style.longest(boxes),
        fill_color=style.INK,
        fill_alpha=0.14,
        hatch_pattern="x",
        hatch_color=style.INK,
        hatch_alpha=0.3,
        hatch_scale=10,
        line_color=style.INK,
    )
