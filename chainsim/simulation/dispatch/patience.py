"""Detects unresponsive (*absent*) clients, so that the dispatcher can go on without them.

A client is absent when the network has served for ``clients.patience`` without giving it a result.
That time is read from a stopwatch that stands still during outages.

Parties that return together, or seconds apart, should act in the planned order. So a client that
comes back is no longer absent, but its transactions overtake those of an absent party only when it
has been back for ``clients.patience``.
"""

from __future__ import annotations

from collections import OrderedDict
from collections.abc import Collection
from typing import Final

from chainsim.simulation.dispatch.interface import Answer, Conditions
from chainsim.trace import records
from consensus.types import NodeId


class Patience:
    """Declares a client absent after it has waited too long, counting only time with service.

    The network serves while a quorum works and only impaired or censored clients wait, and between
    results that follow each other in the usual time. So no outage makes a client absent.
    A client *comes back* when it is no longer offline, or when its own impairment ends.
    """

    def __init__(
        self, patience_us: int, answer_us: int, honest: Collection[NodeId], reconnect_us: int
    ) -> None:
        """Only the waits and results of ``honest`` clients show whether the network serves.
        ``reconnect_us`` is the time that links may need to work again after a fault."""
        self._honest: Final = honest
        self._conditions = Conditions(0, can_serve=True)
        self._recovered_us = 0
        """The time by which clients have sent again what the last outage or absence left open."""
        self._reconnect_us: Final = reconnect_us
        self._grace_until_us: Final[dict[NodeId, int]] = {}
        self._open: Final[dict[NodeId, set[int]]] = {}
        """The numbers of the signed requests without a result, for each client that has any."""
        self._patience_us: Final = patience_us
        self._answer_us: Final = answer_us
        self.is_running = True
        """Whether the network serves now, so that the stopwatch runs."""
        self._served_us = self._since_us = 0
        """The total time for which the network has served, and when that total was updated."""
        self._heard: Final[OrderedDict[NodeId, int]] = OrderedDict()
        """For each waiting client, the total service time when its wait began; oldest first."""
        self._renewed: Final[set[NodeId]] = set()
        """The waiting clients whose time has started again, because they came back."""

    @property
    def impaired(self) -> frozenset[NodeId]:
        """The clients whose own process or links a fault affects."""
        return self._conditions.impaired

    @property
    def censored(self) -> frozenset[NodeId]:
        """The clients all of whose open requests are kept out."""
        return self._conditions.censored

    @property
    def offline(self) -> frozenset[NodeId]:
        """The clients that can get no request to a quorum."""
        return self._conditions.offline

    def on_conditions(self, conditions: Conditions) -> list[NodeId]:
        """Note the network's new state, and return the clients that have come back."""
        before, self._conditions = self._conditions, conditions
        self._update(conditions.at_us, has_result=False)
        if not conditions.at_us:  # nodes are still booting
            return []
        returned = (before.offline | (before.impaired - conditions.impaired)) - conditions.offline
        until_us = conditions.at_us + self._patience_us
        self._grace_until_us.update(dict.fromkeys(returned, until_us))
        if returned or (conditions.can_serve and not before.can_serve):
            self._recovered_us = until_us + self._reconnect_us
        return sorted(returned)

    def grace_until_us(self, client: NodeId) -> int:
        """Until when a client that has come back waits for others to do the same."""
        return self._grace_until_us.get(client, 0)

    def is_served(self, now_us: int, client: NodeId) -> bool:
        """Whether the network serves, and a client is neither waiting, offline nor just back."""
        if not self.is_running or client in self._heard or client in self._conditions.offline:
            return False
        return now_us >= self._grace_until_us.get(client, 0)

    def on_answer(self, answer: Answer) -> None:
        if answer.node in self._honest:
            numbers = self._open.setdefault(answer.node, set())
            is_signed = isinstance(answer, records.Submitted)
            (numbers.add if is_signed else numbers.discard)(answer.number)
            if not numbers:
                del self._open[answer.node]
            self._update(answer.at_us, has_result=isinstance(answer, records.Final))

    def has_served(self, sent_us: int, answered_us: int) -> bool:
        """Whether a request was answered in the usual time, and not in the wake of an outage."""
        return sent_us >= self._recovered_us and answered_us - sent_us <= self._answer_us

    def _update(self, at_us: int, *, has_result: bool) -> None:
        """Update the total service time; ``has_result`` says that a request was just answered."""
        at_us = max(at_us, self._since_us)  # real processes report out of order
        excused = self.impaired | self.censored if self.censored else self.impaired
        is_ready = self._conditions.can_serve and self._open.keys() <= excused
        if has_result or is_ready != self.is_running:
            if self.is_running or (has_result and at_us - self._since_us <= self._answer_us):
                self._served_us += at_us - self._since_us
            self._since_us, self.is_running = at_us, is_ready

    def expect(self, now_us: int, client: NodeId) -> None:
        """Start timing a client's wait for a result, unless it is timed already."""
        if client not in self._heard:
            self._heard[client] = self._reading_us(now_us)

    def renew(self, now_us: int, client: NodeId) -> None:
        """Restart the time of a waiting client that has come back. That happens once in a wait, or
        a client that keeps coming and going would hold up the others for ever."""
        if client not in self._renewed or self.is_overdue(now_us, client):
            self.forget(client)
            self.expect(now_us, client)
            self._renewed.add(client)

    def forget(self, client: NodeId) -> None:
        """Stop timing a client's wait, because it got a result or was declared absent."""
        self._heard.pop(client, None)
        self._renewed.discard(client)

    def is_overdue(self, now_us: int, client: NodeId) -> bool:
        """Whether a client has waited long enough to count as absent."""
        heard_us = self._heard.get(client)
        return heard_us is not None and self._reading_us(now_us) >= heard_us + self._patience_us

    def first(self, now_us: int) -> tuple[NodeId, int] | None:
        """The longest-waiting client, and the service time left until it counts as absent."""
        for client, heard_us in self._heard.items():
            return client, heard_us + self._patience_us - self._reading_us(now_us)
        return None

    def _reading_us(self, now_us: int) -> int:
        """The stopwatch: the total time for which the network has served."""
        return self._served_us + (now_us - self._since_us if self.is_running else 0)
