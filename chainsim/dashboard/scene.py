"""The data from which a frame is drawn, and its collection from a run."""

from __future__ import annotations

import msgspec

from chainsim.dashboard.facts import Cast
from chainsim.dashboard.ledger_status import LedgerStatus
from chainsim.dashboard.margin import Margin
from chainsim.dashboard.probe import NodeProbe, Probe
from chainsim.dashboard.view_model import ViewModel
from consensus.types import Committee, NodeId, View


class Property(msgspec.Struct, frozen=True):
    """The current status of one check."""

    name: str
    kind: str
    breaches: int
    first: str = ""
    """Description of the first violation."""
    at_us: int = 0
    verdict: str = ""
    """The check's final detail text; empty until the run is over."""
    unjudged: str = ""
    """The reason why the check has had nothing to evaluate so far; otherwise empty."""


class Scene(msgspec.Struct, frozen=True, kw_only=True):
    """The run state and UI state needed to draw one frame."""

    cast: Cast
    model: ViewModel
    probe: Probe
    margin: Margin
    groups: tuple[tuple[NodeId, ...], ...]
    """Connected components of the running nodes, the one with the most votes first."""
    cut_off: frozenset[NodeId]
    """The nodes outside the connected component with the most votes."""
    ledger: LedgerStatus
    properties: tuple[Property, ...]
    now_us: int
    mode: str
    """The playback state; see ``Player.mode``."""
    speed: str
    selected: int = 0
    """Index of the selected validator."""
    filter: str = ""
    log_back: int = 0
    """Number of lines by which the event log is scrolled back."""
    footer: str = ""
    """The prompt or message in the bottom row; if empty, key hints are shown."""
    typing: bool = False
    """Whether the footer is an active prompt."""
    verdict: str = ""
    """The result of a finished run, and for a replay whether it matches the recording."""
    bad: bool = False
    """Whether ``verdict`` reports a failure."""
    breakpoint: str = ""
    recorded: bool = False
    """Whether a recorded run is being replayed."""
    real: bool = False
    """Whether the run uses real processes."""

    @property
    def committee(self) -> Committee:
        """The current committee."""
        return self.model.committee

    @property
    def view(self) -> View:
        """The highest view active at a running node of this epoch, or else the last one entered."""
        epoch = self.committee.epoch
        nodes = (node for node in self.probe.nodes if node.up and node.epoch == epoch)
        views = [node.view for node in nodes if node.active]
        if not views and not self.cast.protocol.rounds:
            changes = self.model.view_changes
            views = [c.view for c in changes if c.entered and c.committee.epoch == epoch]
        return max(views, default=0)

    @property
    def primary(self) -> NodeId:
        """The leader of the current view."""
        return self.model.leader(self.committee, self.view)

    @property
    def voting(self) -> tuple[NodeProbe, ...]:
        """The running committee members that have entered the current epoch."""
        committee = self.committee
        return tuple(
            node
            for node in self.probe.nodes
            if node.up and node.epoch == committee.epoch and node.id in committee
        )

    @property
    def changing(self) -> tuple[NodeProbe, ...]:
        """The running committee members that have left a view and not yet entered the next."""
        return tuple(node for node in self.voting if not node.active)

    @property
    def view_change(self) -> bool:
        """Whether a view change is under way: f+1 validators request a higher view, or too few
        remain in the current view to form a quorum."""
        changing = [node for node in self.changing if node.view > self.view and not node.paused]
        running, committee = len(self.voting), self.committee
        stuck = running - len(changing) < committee.quorum <= running
        return bool(changing) and (stuck or len(changing) >= committee.weak_quorum)
