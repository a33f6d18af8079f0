"""All data from which a frame is drawn."""

from __future__ import annotations

import msgspec

from chainsim.dashboard.facts import Cast
from chainsim.dashboard.ledger_status import LedgerStatus
from chainsim.dashboard.margin import Margin
from chainsim.dashboard.probe import NodeProbe, Probe
from chainsim.dashboard.view_model import ViewModel
from consensus.types import Committee, NodeId, View


class Property(msgspec.Struct, frozen=True):
    """One check as it stands."""

    name: str
    kind: str
    breaches: int
    first: str = ""
    """Its first breach, in words."""
    at_us: int = 0
    verdict: str = ""
    """Once the run is over."""
    unjudged: str = ""
    """Why there was nothing to judge so far; empty if there was."""


class Scene(msgspec.Struct, frozen=True, kw_only=True):
    """A moment of a run, and how somebody looks at it."""

    cast: Cast
    model: ViewModel
    probe: Probe
    margin: Margin
    groups: tuple[tuple[NodeId, ...], ...]
    """Who runs, by who can talk with whom; the group with the most votes first."""
    cut_off: frozenset[NodeId]
    """Those outside that group."""
    ledger: LedgerStatus
    properties: tuple[Property, ...]
    now_us: int
    mode: str
    """What the run does, in a word: running, PAUSED, OVER, ahead, again."""
    speed: str
    selected: int = 0
    """Position of a validator."""
    filter: str = ""
    log_back: int = 0
    """Lines that the log is scrolled back."""
    footer: str = ""
    """A question or a message; empty: what the keys do."""
    typing: bool = False
    """The footer is a question that is being answered."""
    verdict: str = ""
    """What the run came to, once it is over; of a replay whether it is equal so far."""
    bad: bool = False
    """The verdict is a bad one."""
    breakpoint: str = ""
    recorded: bool = False
    """A recorded run is being replayed."""
    real: bool = False
    """Real processes run it."""

    @property
    def committee(self) -> Committee:
        """The one in force."""
        return self.model.committee

    @property
    def view(self) -> View:
        """Its highest view that is active at some running node; if none is, the last that was."""
        epoch = self.committee.epoch
        nodes = (node for node in self.probe.nodes if node.up and node.epoch == epoch)
        views = [node.view for node in nodes if node.active]
        if not views and not self.cast.protocol.rounds:
            changes = self.model.view_changes
            views = [c.view for c in changes if c.entered and c.committee.epoch == epoch]
        return max(views, default=0)

    @property
    def primary(self) -> NodeId:
        """Who leads that view."""
        return self.model.leader(self.committee, self.view)

    @property
    def voting(self) -> tuple[NodeProbe, ...]:
        """Running members of the committee that know of it."""
        committee = self.committee
        return tuple(
            node
            for node in self.probe.nodes
            if node.up and node.epoch == committee.epoch and node.id in committee
        )

    @property
    def changing(self) -> tuple[NodeProbe, ...]:
        """Those of them that have left their view and entered no other."""
        return tuple(node for node in self.voting if not node.active)

    @property
    def view_change(self) -> bool:
        """Whether views are being changed: too few are in one view to decide anything, or f+1
        call for a higher one. A single validator that called in vain is no view change."""
        changing = [node for node in self.changing if node.view > self.view and not node.paused]
        running, committee = len(self.voting), self.committee
        stuck = running - len(changing) < committee.quorum <= running
        return bool(changing) and (stuck or len(changing) >= committee.weak_quorum)
