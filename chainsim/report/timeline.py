"""Events over time: heights and views of each validator, outages, and what stands out."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Final

import msgspec

from chainsim.checks.epochs import Epochs
from chainsim.trace.records import (
    Accused,
    Executed,
    FaultChanged,
    Installed,
    NodeChanged,
    Reached,
    Record,
    Violation,
)
from consensus.declaration import Declaration
from consensus.types import Committee, Member

STATES: Final = {
    "down": "went down",
    "up": "came up",
    "paused": "stands still",
    "resumed": "goes on",
}
ROUTINE: Final = frozenset(
    ("pre-prepare-accepted", "prepared", "committed", "checkpoint-stable", "disk-repaired")
)
"""Milestones of every slot, which stand out for nobody."""

MOST: Final = 2_000
"""Events that are kept of a run at most."""


class Moment(msgspec.Struct, frozen=True):
    """Something that stands out; ``node`` is empty if it concerns the network."""

    at_us: int
    kind: str
    node: str
    text: str


class Outage(msgspec.Struct):
    """A process was down or stood still; ``until_us`` is -1 if it stayed so."""

    node: str
    state: str
    from_us: int
    until_us: int = -1


class Lead(msgspec.Struct, frozen=True):
    """From ``at_us`` on ``node`` is the primary, until the next one is."""

    at_us: int
    epoch: int
    view: int
    node: str


class Timeline:
    """Listens to milestones."""

    subscribes: Final = (
        Executed,
        Installed,
        Reached,
        NodeChanged,
        FaultChanged,
        Accused,
        Violation,
    )

    def __init__(
        self, validators: tuple[str, ...], committee: tuple[str, ...], protocol: Declaration
    ) -> None:
        """``validators``: all who ever have a seat; ``committee``: the first, in proposer order."""
        self._protocol: Final = protocol
        self._last = (0, "")
        """The highest block, and who proposed it first, if that matters."""
        self._round = (0, 0)
        """Where views are rounds: the last (height, round) whose leader is known."""
        self.heights: dict[str, list[tuple[int, int]]] = {node: [(0, 0)] for node in validators}
        """Validator -> (time, height executed), in order."""
        self.views: dict[str, list[tuple[int, int, bool]]] = {
            node: [(0, 0, True)] for node in validators
        }
        """Validator -> (time, view, whether it is active in it or still waits for it)."""
        # The primary depends on names, not on keys.
        first = Committee(0, (Member(id_, b"") for id_ in committee))
        self.leads = [Lead(0, 0, 0, protocol.leader(first, 0, ""))]
        self._epochs = Epochs(first)
        self._blocks = False
        """Whether records come with their blocks. Those of a file don't: a changed committee isn't
        known then, nor who leads it."""
        self._in_force: dict[str, Committee] = {}
        """Node -> the committee that it follows, once that isn't the first."""
        self.outages: list[Outage] = []
        self.moments: list[Moment] = []
        self.left_out = 0
        """Moments beyond ``MOST``."""
        self._accused: set[tuple[str, str]] = set()

    def view_spans(self, end_us: int) -> Iterator[tuple[str, int, int, int, bool]]:
        """(validator, from, until, view, whether active in it), of a run that ends then."""
        for node, views in self.views.items():
            ends = [*(at_us for at_us, _, _ in views[1:]), end_us]
            for (from_us, view, active), until_us in zip(views, ends, strict=True):
                yield node, from_us, until_us, view, active

    def on_record(self, record: Record) -> None:
        """Takes one record, in trace order."""
        if isinstance(record, Executed | Installed):
            if isinstance(record, Executed) and record.block is not None:
                self._blocks = True
                self._epochs.learn(record.block)
                if record.sequence > self._last[0]:
                    self._last = record.sequence, record.block.batch.proposer
                    self._led(record.at_us, record.node, record.sequence + 1, 0)
            heights = self.heights.get(record.node)
            if heights is not None and not record.replayed:
                heights.append((record.at_us, record.sequence))
        elif isinstance(record, Reached):
            self._on_reached(record)
        elif isinstance(record, NodeChanged):
            self._on_node(record)
        elif isinstance(record, FaultChanged):
            words = "begins" if record.active else "ends"
            whom = f" ({', '.join(record.nodes)})" if record.nodes else ""
            self._note(record.at_us, "fault", "", f"{record.kind} {words}{whom}")
        elif isinstance(record, Accused):
            found = (record.culprit, record.kind)
            if found not in self._accused:
                self._accused.add(found)
                text = f"proves {record.kind} against {record.culprit}"
                self._note(record.at_us, "evidence", record.node, text)
        elif isinstance(record, Violation):
            text = f"violation of {record.check}: {record.detail}"
            self._note(record.at_us, "violation", record.node, text)

    def _on_reached(self, record: Reached) -> None:
        if record.event in ROUTINE:
            return
        views = self.views.get(record.node)
        text = record.event.replace("-", " ")
        if record.event in ("view-change-started", "new-view-entered"):
            active = record.event == "new-view-entered"
            if views is not None:
                views.append((record.at_us, record.view, active))
            if active:
                self._led(record.at_us, record.node, record.sequence, record.view)
            text = f"enters view {record.view}" if active else f"wants view {record.view}"
        elif record.event == "epoch-entered":
            self._in_force[record.node] = self._epochs.at(record.sequence + 1)
            if views is not None and views[-1][1:] != (0, True):
                views.append((record.at_us, 0, True))
            if self._blocks:
                self._led(record.at_us, record.node, record.sequence, record.view)
            elif self.leads[-1].node:
                self.leads.append(Lead(record.at_us, self.leads[-1].epoch + 1, 0, ""))
        kind = "view change" if record.event.startswith(("view", "new-view")) else "protocol"
        text += f": {record.cause}" if record.cause else ""
        self._note(record.at_us, kind, record.node, text)

    def _led(self, at_us: int, node: str, height: int, view: int) -> None:
        """Whoever enters a view first says since when its primary leads; each epoch begins with
        view 0, and so does each height where views are rounds."""
        committee, last = self._in_force.get(node, self._epochs.at(1)), self.leads[-1]
        later = (committee.epoch, view) > (last.epoch, last.view)
        if self._protocol.rounds:
            later = (height, view) > self._round
            self._round = max(self._round, (height, view))
        if later:
            primary = self._protocol.leader(committee, view, self._last[1])
            if primary != last.node or not self._protocol.rounds:
                self.leads.append(Lead(at_us, committee.epoch, view, primary))

    def _on_node(self, record: NodeChanged) -> None:
        if record.state in ("down", "paused"):
            self.outages.append(Outage(record.node, record.state, record.at_us))
        else:
            for outage in reversed(self.outages):
                if outage.node == record.node and outage.until_us < 0:
                    outage.until_us = record.at_us
        if record.at_us:  # everybody comes up at 0
            self._note(record.at_us, "process", record.node, STATES[record.state])

    def _note(self, at_us: int, kind: str, node: str, text: str) -> None:
        if len(self.moments) < MOST:
            self.moments.append(Moment(at_us, kind, node, self._protocol.say(text)))
        else:
            self.left_out += 1
