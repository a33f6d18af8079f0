"""Formats trace records and numbers for the dashboard."""

from __future__ import annotations

import re
from collections.abc import Callable, Sequence
from typing import Any, Final

from chainsim.dashboard.facts import RunInfo
from chainsim.text.moments import Clock
from chainsim.text.names import shown_node
from chainsim.text.quantities import plural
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

_STATES: Final = {
    "down": "process is down",
    "up": "process started",
    "paused": "process is frozen",
    "resumed": "process resumed",
}

_REACHED: Final[dict[str, Callable[[Reached], str]]] = {
    "pre-prepare-accepted": lambda r: (
        f"accepted the proposal for height {r.sequence}, view {r.view}"
    ),
    "prepared": lambda r: f"prepared height {r.sequence}, view {r.view}",
    "committed": lambda r: f"committed height {r.sequence}, view {r.view}",
    "checkpoint-stable": lambda r: f"checkpoint {r.sequence} is stable",
    "view-change-started": lambda r: f"wants view {r.view}: {r.cause or 'no cause given'}",
    "new-view-entered": lambda r: f"entered view {r.view}",
    "halted": lambda r: f"halted permanently: {r.cause}",
}


def _reached(record: Reached) -> str:
    formatter = _REACHED.get(record.event)
    if formatter is not None:
        return formatter(record)
    return record.event.replace("-", " ") + (f": {record.cause}" if record.cause else "")


_FORMATS: Final[dict[type[Record], tuple[str, str, Callable[[Any], str]]]] = {
    Executed: (
        "▪",
        "dim",
        lambda r: f"block {r.sequence}: {plural(r.transactions, 'transaction')}",
    ),
    Reached: ("•", "", _reached),
    TimerExpired: ("◷", "dim", lambda r: f"timer {r.key} expired"),
    records.Final: ("$", "", lambda r: f"request {r.number} final: {r.code}"),
    FaultChanged: ("!", "fault", lambda r: f"{r.kind} {'begins' if r.active else 'is over'}"),
    NodeChanged: ("!", "fault", lambda r: _STATES.get(r.state, r.state)),
    Accused: ("‼", "bad", lambda r: f"proves that {r.culprit} misbehaved: {r.kind}"),
    Violation: ("✗", "bad", lambda r: f"VIOLATED {r.check}: {r.detail}"),
}
"""Record type -> (symbol, style, formatter)."""

_VIEWS: Final = ("view-change-started", "new-view-entered")


def describe(record: Record, info: RunInfo) -> tuple[str, str, str]:
    """Formats a record for the event log as (symbol, style, text without the node's name)."""
    mark, style, formatter = _FORMATS[type(record)]
    text = formatter(record)
    if isinstance(record, FaultChanged):
        sides = info.faults[record.index].what if record.kind == "partition" else ""
        text += f": {sides or ', '.join(record.nodes)}" if sides or record.nodes else ""
    elif isinstance(record, Reached):
        if record.event in _VIEWS:
            mark, style = "⟳", "warn"
        elif record.event == "halted":
            mark, style = "✗", "bad"
        elif record.event == "checkpoint-stable":
            mark, style = "■", "dim"
    return mark, style, info.protocol.say(with_names(text))


def sentence(record: Record, info: RunInfo) -> str:
    """Formats a record with the name of its node, if it has one."""
    return f"{shown_node(record.node)} {describe(record, info)[2]}".lstrip()


def with_names(text: str) -> str:
    """Replaces the node ids in a node's message with their display names."""
    return re.sub(r"[\w-]+\.\w+", lambda found: shown_node(found[0]), text)


def stamp(clock: Clock, at_us: int, digits: int = 3) -> str:
    """A time for a column, truncated to ``digits`` decimals: ``12.345`` or ``10:15:04.345``."""
    return clock.time(at_us, exact=True).removesuffix(" s")[: digits - 6 or None]


def sparkline(values: Sequence[int | None]) -> str:
    """One bar character per value, scaled to the maximum; a space for None."""
    top = max((value for value in values if value is not None), default=0)
    bars = "▁▂▃▄▅▆▇█"
    return "".join(
        " " if value is None else bars[0] if not top else bars[min(7, value * 8 // (top + 1))]
        for value in values
    )


def bar(part: int, whole: int, width: int) -> str:
    """``part`` of ``whole`` as a bar of ``width`` characters."""
    full = width if part >= whole else part * width // max(1, whole)
    return "■" * full + "□" * (width - full)
