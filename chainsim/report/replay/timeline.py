"""Collects each validator's heights over time, and the notable events (*moments*) of a run.

``TimelineCollector`` listens to the records of a trace. The HTML report and the Perfetto export use
it for their charts of heights and views, and for their lists of events.
"""

from collections.abc import Iterator
from typing import Final

import msgspec

from chainsim.results.history.run_history import History
from chainsim.support.text.names import node_display_name
from chainsim.trace.recorder import Recorder
from chainsim.trace.records import (
    STILL_DIVERGED,
    Accused,
    Executed,
    FaultChanged,
    Installed,
    NodeChanged,
    Reached,
    Violation,
)
from consensus.declaration import LEADER_ELECTED

STATES: Final = {
    "down": "went down",
    "up": "came up",
    "paused": "paused",
    "resumed": "resumed",
}
"""The words for each change of a process's state."""
VIEW_EVENTS: Final = {"view-change-started": "wants view {}", "new-view-entered": "enters view {}"}
EVENTS: Final = {
    "view-change-requested": "is told to call for view {}",
    **VIEW_EVENTS,
    LEADER_ELECTED: "is elected in term {}",
}
"""The words for protocol events, with a place for the view. Other events show their names."""
ROUTINE: Final = frozenset(
    ("pre-prepare-accepted", "prepared", "committed", "checkpoint-stable", "disk-repaired")
) | {STILL_DIVERGED}
"""Protocol events that are too common to be listed."""

MAX_MOMENTS: Final = 2_000
"""Limit on the notable events kept of a run."""


class Moment(msgspec.Struct, frozen=True):
    """A notable event; ``node`` is empty if it concerns the whole network."""

    at_us: int
    kind: str
    node: str
    event: str
    cause: str = ""
    changes_view: bool = False

    @property
    def text(self) -> str:
        return f"{self.event}: {self.cause}" if self.cause else self.event


class TimelineCollector:
    """Collects each validator's heights and the notable events from a run's trace."""

    def __init__(self, validators: tuple[str, ...], history: History) -> None:
        """``validators`` includes those that join during the run."""
        self.history: Final = history
        self.heights: dict[str, list[tuple[int, int]]] = {node: [(0, 0)] for node in validators}
        """Validator -> (time, height executed), in order."""
        self.moments: list[Moment] = []
        self.left_out = 0
        """Number of events dropped beyond ``MAX_MOMENTS``."""
        self._accused: set[tuple[str, str]] = set()

    def listen(self, recorder: Recorder) -> None:
        self.history.listen(recorder)
        recorder.subscribe(Executed, self._on_height)
        recorder.subscribe(Installed, self._on_height)
        recorder.subscribe(Reached, self._on_reached)
        recorder.subscribe(NodeChanged, self._on_node)
        recorder.subscribe(FaultChanged, self._on_fault)
        recorder.subscribe(Accused, self._on_accused)
        recorder.subscribe(Violation, self._on_violation)

    def view_spans(self, end_us: int) -> Iterator[tuple[str, int, int, int, bool]]:
        """Yields (validator, start, end, view, is active) for each view period up to ``end_us``."""
        return (
            (node, *span) for node in self.heights for span in self.history.view_spans(node, end_us)
        )

    def outages(self, end_us: int) -> Iterator[tuple[str, str, int, int]]:
        """Yields (node, ``down`` or ``paused``, start, end) for each stop of a process."""
        for node, stops in self.history.stops.items():
            yield from (
                (node, stop.state, stop.from_us, min(stop.until_us, end_us)) for stop in stops
            )

    def _on_height(self, record: Executed | Installed) -> None:
        if record.node in self.heights and not record.replayed:
            self.heights[record.node].append((record.at_us, record.sequence))

    def _on_reached(self, record: Reached) -> None:
        if record.event not in ROUTINE:
            say, changes_view = self.history.protocol.say, record.event in VIEW_EVENTS
            template = EVENTS.get(record.event)
            text = say(template.format(record.view) if template else record.event.replace("-", " "))
            kind = "view change" if changes_view else "protocol"
            self._note(Moment(record.at_us, kind, record.node, text, record.cause, changes_view))

    def _on_node(self, record: NodeChanged) -> None:
        if record.at_us:  # skip the initial boot
            self._note(Moment(record.at_us, "process", record.node, STATES[record.state]))

    def _on_fault(self, record: FaultChanged) -> None:
        words = "begins" if record.active else "ends"
        whom = f" ({', '.join(map(node_display_name, record.nodes))})" if record.nodes else ""
        self._note(Moment(record.at_us, "fault", "", f"{record.kind} {words}{whom}"))

    def _on_accused(self, record: Accused) -> None:
        if (record.culprit, record.kind) not in self._accused:
            self._accused.add((record.culprit, record.kind))
            text = f"proves {record.kind} against {record.culprit}"
            self._note(Moment(record.at_us, "evidence", record.node, text))

    def _on_violation(self, record: Violation) -> None:
        text = f"violation of {record.check}"
        self._note(Moment(record.at_us, "violation", record.node, text, record.detail))

    def _note(self, moment: Moment) -> None:
        if len(self.moments) < MAX_MOMENTS:
            self.moments.append(moment)
        else:
            self.left_out += 1
