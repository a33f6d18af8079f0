"""Formats events and amounts for the dashboard's narrow columns.

The events are records of the run's trace, or entries of the simulator's scheduler. A *milestone* is
a ``Reached`` record, in which a replica reports a state such as "prepared". Amounts are given in
minor units, such as cents.
"""

import re
from collections.abc import Callable
from decimal import Decimal
from typing import Any, Final

from chainsim.dashboard.model.facts import RunInfo
from chainsim.dashboard.model.notices import Notice
from chainsim.simulation.scheduler import CLIENT, DISK, FAULT, LINK, MESSAGE, TIMER, Entry
from chainsim.support.text.amounts import OUNCES, Units
from chainsim.support.text.names import node_display_name
from chainsim.support.text.quantities import format_rate, long_duration, plural
from chainsim.support.text.scales import scale_of
from chainsim.trace import records
from chainsim.trace.records import (
    Accused,
    Executed,
    FaultChanged,
    NodeChanged,
    Reached,
    Record,
    TimerExpired,
    Violation,
)

_SUFFIXES: Final = {"million": "m", "billion": "bn", "trillion": "tn"}

_STATES: Final = {
    "down": "process is down",
    "up": "process started",
    "paused": "process is frozen",
    "resumed": "process resumed",
}

_REACHED: Final = {
    "pre-prepare-accepted": "accepted the proposal for height {0}, view {1}",
    "diverged": "holds a wrong state at height {0}",
    "prepared": "prepared height {0}, view {1}",
    "committed": "committed height {0}, view {1}",
    "checkpoint-stable": "checkpoint {0} is stable",
    "view-change-requested": "is told to call for view {1}",
    "view-change-started": "wants view {1}: {2}",
    "new-view-entered": "entered view {1}",
    "halted": "halted permanently: {2}",
}
"""The templates of milestones. Their arguments are the height, the view and the cause."""

_VIEW_CHANGE: Final = ("view-change-requested", "view-change-started", "new-view-entered")


def _describe_reached(record: Reached, info: RunInfo) -> str:
    cause = with_names(record.cause)
    if template := _REACHED.get(record.event):
        return info.say(template, record.sequence, record.view, cause or "no cause given")
    return record.event.replace("-", " ") + (f": {cause}" if cause else "")


_FORMATS: Final[dict[type[Record], tuple[str, str, Callable[[Any], str]]]] = {
    Executed: (
        "▪",
        "dim",
        lambda r: f"block {r.sequence}: {plural(r.transactions, 'transaction')}",
    ),
    records.Signed: ("•", "dim", lambda r: f"sends a {r.type} for block {r.sequence}"),
    TimerExpired: ("◷", "dim", lambda r: f"timer {with_names(r.key)} expired"),
    records.Final: ("$", "", lambda r: f"gets the result of request {r.number}"),
    FaultChanged: ("!", "fault", lambda r: f"{r.kind} {'begins' if r.active else 'is over'}"),
    NodeChanged: ("!", "fault", lambda r: _STATES.get(r.state, r.state)),
    records.Moved: ("!", "warn", lambda r: f"moves to its other site, in {r.city}"),
    records.Routed: ("→", "", lambda r: f"sends through {r.via}"),
    Notice: ("•", "warn", lambda r: r.text),
    Accused: (
        "‼",
        "bad",
        lambda r: f"proves that {node_display_name(r.culprit)} misbehaved: {r.kind}",
    ),
    Violation: ("✗", "bad", lambda r: f"VIOLATED {r.check}: {with_names(r.detail)}"),
}
"""Record type -> (symbol, style, formatter)."""

_MARKS: Final = {
    "view-change-started": ("⟳", "warn"),
    "new-view-entered": ("⟳", "warn"),
    "halted": ("✗", "bad"),
    "checkpoint-stable": ("■", "dim"),
}
"""(symbol, style) of the milestones that stand out."""

_STEPS: Final = {
    FAULT: "a fault acts",
    DISK: "{0} finishes work or an fsync",
    TIMER: "a timer of {0} is due",
    MESSAGE: "{1} reaches {0}",
    CLIENT: "a planned step is due",
    LINK: "a network card is free again",
}
"""The templates of the scheduler's events, by their priority, which also identifies their kind. The
arguments are the node and the type of the message."""


def describe_record(record: Record, info: RunInfo) -> tuple[str, str, str]:
    """Formats a record for the event log as (symbol, style, text without the node's name)."""
    if isinstance(record, Reached):
        return *_MARKS.get(record.event, ("•", "")), _describe_reached(record, info)
    mark, style, formatter = _FORMATS[type(record)]
    text = formatter(record)
    if isinstance(record, FaultChanged):
        sides = info.faults[record.index].what if record.kind == "partition" else ""
        if targets := with_names(sides) or ", ".join(map(node_display_name, record.nodes)):
            text += f": {targets}"
    return mark, style, text


def topic(record: Record, info: RunInfo) -> str:
    """Extra words by which the log's filter finds an event: "view change", or nothing."""
    if isinstance(record, Reached) and record.event in _VIEW_CHANGE:
        return f"view change {info.say('view change')}"  # also in the protocol's own terms
    return ""


def sentence(record: Record, info: RunInfo) -> str:
    """Formats a record with the name of its node, if it has one."""
    return f"{node_display_name(record.node)} {describe_record(record, info)[2]}".lstrip()


def describe_event(event: Entry) -> str:
    """Names an event of the scheduler, such as ``prepare reaches v2``."""
    _, priority, _, action, payload = event
    # The action is usually a bound method of the host that the event concerns.
    target = getattr(action, "__self__", action)
    node = node_display_name(getattr(target, "id", "a node"))
    return _STEPS.get(priority, "time passes").format(node, getattr(payload, "TYPE", "a message"))


def with_names(text: str) -> str:
    """Replaces the node ids in a node's message with their display names."""
    return re.sub(r"[\w-]+\.\w+", lambda match: node_display_name(match[0]), text)


def short_unit(asset: str, units: Units) -> str:
    """An asset's unit for a narrow column."""
    return units.series.get(asset, asset).replace(OUNCES, "oz")


def short_number(minor: int, asset: str, units: Units) -> str:
    """A quantity that is rounded as in the report, for a narrow column: ``1.50m`` or ``60,000``."""
    scale = scale_of([minor], units.series.get(asset, asset), decimals=units.decimals)
    if not scale.multiple and minor % scale.minor == 0:
        return f"{minor // scale.minor:,}"
    return scale.number(minor) + _SUFFIXES.get(scale.multiple, "")


def short_amount(minor: int, asset: str, units: Units) -> str:
    """A quantity with its unit: ``1.50m USD`` or ``60,000 oz``."""
    return f"{short_number(minor, asset, units)} {short_unit(asset, units)}"


def named_amount(minor: int, asset: str, units: Units) -> str:
    """Like ``short_amount``, but with the name of a token: ``60,000 oz GOLD``."""
    return short_amount(minor, asset, units) + (f" {asset}" if asset in units.series else "")


def short_price(price: Decimal) -> str:
    """A price with two decimals or, below 1, with four significant digits."""
    return f"{price:,.2f}" if price >= 1 else f"{price:.4g}"


def in_whole_units(minor: int, asset: str, units: Units) -> int:
    """Rounds a quantity to a whole unit, unless that would make it zero."""
    unit = scale_of([0], units.series.get(asset, asset), decimals=units.decimals).minor
    return (minor + unit // 2) // unit * unit or minor


def whole_amount(minor: int, asset: str, units: Units) -> str:
    """Like ``short_amount``, but in whole units."""
    return short_amount(in_whole_units(minor, asset, units), asset, units)


def short_wait(us: int) -> str:
    """Formats a wait. From 10 ms to 1 s, it is rounded to whole milliseconds."""
    return long_duration(round(us, -3) if 10_000 <= us < 1_000_000 else us)


def short_rate(per_hour: int) -> str:
    """Formats a rate that was measured over a few seconds, and so has few exact digits."""
    per_second = per_hour / 3600
    if per_second < 0.1:
        return format_rate(per_hour) if per_hour else "0/s"
    return f"{per_second:,.0f}/s" if per_second >= 10 else f"{round(per_second, 1):g}/s"


def bar(part: int, whole: int, width: int) -> str:
    """``part`` of ``whole`` as a bar of ``width`` characters."""
    full = width if part >= whole else part * width // max(1, whole)
    return "■" * full + "□" * (width - full)
