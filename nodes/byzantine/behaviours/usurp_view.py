"""Sends NEW-VIEWs out of turn: for the next primary's view, and for distant views."""

from typing import Final

from consensus.effects import Broadcast, Effect
from consensus.messages import Message, NewView, ViewChange
from consensus.types import NodeId, View
from nodes.byzantine.attacker import Attacker
from nodes.byzantine.base import Behaviour, sent
from nodes.byzantine.sampling import Drawn, Sampling

TURNS: Final = (1, 2, 1000)
"""The choices for the distant view: the attacker's 1st, 2nd or 1000th next turn as the leader."""


class UsurpView(Behaviour):
    """Once a quorum requests a view change, sends two well-formed NEW-VIEWs out of turn: one for
    the requested view, which another validator leads, and one for a distant view that the attacker
    leads."""

    NAME = "usurp-view"
    DEED = "tried to become the leader out of turn"
    OPTIONS = ("receivers",)
    SAMPLING = Sampling(Drawn.IN_ADDITION)
    STOPPED_BY = (15,)  # the numbered PBFT rules that defend against it
    NEEDS = (ViewChange, NewView)

    def __init__(self, attacker: Attacker) -> None:
        super().__init__(attacker)
        self._view_changes: dict[NodeId, ViewChange] = {}
        """The latest VIEW-CHANGE of each member, its own included."""
        self._opened: tuple[int, View] = (0, 0)
        """The (epoch, view) that the attacker last tried to usurp."""

    def hear(self, message: Message) -> None:
        if isinstance(message, ViewChange) and message.sender in self.attacker.committee:
            self._view_changes[message.sender] = message

    def outbound(self, now_us: int, effects: list[Effect]) -> list[Effect]:
        attacker = self.attacker
        for message in sent(effects):
            if isinstance(message, ViewChange) and message.sender == attacker.id:
                self._view_changes[attacker.id] = message
        mine = self._view_changes.get(attacker.id)
        if mine is None or (mine.epoch, mine.view) <= self._opened:
            return effects
        committee = attacker.committee
        same_view = [
            vc
            for id_ in committee.ids
            if (vc := self._view_changes.get(id_))
            and (vc.epoch, vc.view) == (mine.epoch, mine.view)
        ]
        if len(same_view) < committee.quorum:
            return effects
        self._opened = (mine.epoch, mine.view)
        views = [mine.view] if attacker.leader(mine.view) != attacker.id else []
        distant = attacker.next_turn(mine.view + 1 + committee.n * (attacker.draws.pick(TURNS) - 1))
        if distant is not None:
            views.append(distant)
        to = attacker.options.receivers or attacker.peers
        changes = tuple(same_view[: committee.quorum])
        new_views = (attacker.opened(view, changes) for view in views)  # builds and signs each
        return [*effects, *(Broadcast(to, new_view) for new_view in new_views)]
