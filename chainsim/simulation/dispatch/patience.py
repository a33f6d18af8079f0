"""Detects unresponsive (*absent*) clients, so that the dispatcher can go on without them.

The dispatcher sends a scenario's transactions in their planned order, so one client that gets no
result could hold up all others. A client is therefore declared absent once it has waited for the
time ``clients.patience``. An outage of the whole network must not make every client absent, so the
wait is measured on a stopwatch that runs only while the network *serves*, that is, answers
requests.

Clients that recover from the same fault may do so seconds apart, and should still act in the
planned order. So a client that comes back gets a *grace period* of ``clients.patience``, in which
its transactions don't yet overtake those of clients that are still absent.
"""

from collections import OrderedDict
from collections.abc import Collection
from typing import Final

from chainsim.simulation.dispatch.interface import Answer, Conditions
from chainsim.simulation.dispatch.response_times import ResponseTimes
from chainsim.trace import records
from consensus.types import NodeId


class Patience:
    """Declares a client absent after it has waited too long, counting only time with service.

    Time counts as service in two cases:

    - A quorum works, and no client has an open request, except impaired or censored ones.
    - Requests are open, but results keep coming. The stopwatch then stands, and each result adds
      the time since it stopped or since the last result, if that is within the usual response time.

    A client *comes back* when it is no longer offline, or when its own impairment ends.
    """

    def __init__(self, times: ResponseTimes, honest: Collection[NodeId], reconnect_us: int) -> None:
        """``reconnect_us`` is the time that links may need to work again after a fault. Only
        ``honest`` clients show whether the network serves."""
        self._honest: Final = honest
        self._conditions = Conditions(0, can_serve=True)
        self._recovered_us = 0
        """The time by which clients will have resent the requests that the last fault left open."""
        self._reconnect_us: Final = reconnect_us
        self._grace_until_us: Final[dict[NodeId, int]] = {}
        self._open: Final[dict[NodeId, set[int]]] = {}
        """The numbers of the signed requests without a result, for each client that has any."""
        self._times: Final = times
        self.is_running = True
        """Whether the network serves now, so that the stopwatch runs."""
        self._served_us = self._since_us = 0
        """The total time for which the network has served, and when that total was updated."""
        self._wait_starts: Final[OrderedDict[NodeId, int]] = OrderedDict()
        """For each waiting client, the stopwatch's reading when its wait began; oldest first."""
        self._renewed: Final[set[NodeId]] = set()
        """The waiting clients whose time has started again, because they came back."""

    @property
    def impaired(self) -> frozenset[NodeId]:
        """The clients whose own process or links a fault affects."""
        return self._conditions.impaired

    @property
    def censored(self) -> frozenset[NodeId]:
        """The clients whose open requests are all being censored by Byzantine validators."""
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
        until_us = conditions.at_us + self._times.patience_us
        self._grace_until_us.update(dict.fromkeys(returned, until_us))
        if returned or (conditions.can_serve and not before.can_serve):
            self._recovered_us = until_us + self._reconnect_us
        return sorted(returned)

    def grace_until_us(self, client: NodeId) -> int:
        """The end of a client's grace period; 0 if it has never had to come back."""
        return self._grace_until_us.get(client, 0)

    def is_served(self, now_us: int, client: NodeId) -> bool:
        """Whether nothing holds a client up now: the network serves, and the client is online,
        awaits no result, and is past its grace period."""
        if not self.is_running or client in self._wait_starts or client in self._conditions.offline:
            return False
        return now_us >= self._grace_until_us.get(client, 0)

    def on_answer(self, answer: Answer) -> None:
        """Note that a client has signed a request, or that one of its requests has ended."""
        if answer.node in self._honest:
            numbers = self._open.setdefault(answer.node, set())
            if isinstance(answer, records.Submitted):
                numbers.add(answer.number)
            else:
                numbers.discard(answer.number)
            if not numbers:
                del self._open[answer.node]
            self._update(answer.at_us, has_result=isinstance(answer, records.Final))

    def has_served(self, sent_us: int, answered_us: int) -> bool:
        """Whether one past request was answered in the usual time. One that was sent while the
        network was still recovering from a fault doesn't count."""
        return sent_us >= self._recovered_us and answered_us - sent_us <= self._times.answer_us

    def _update(self, at_us: int, *, has_result: bool) -> None:
        """Update the total service time; ``has_result`` says that a request was just answered."""
        at_us = max(at_us, self._since_us)  # real processes' records may arrive out of order
        excused = self.impaired | self.censored if self.censored else self.impaired
        is_ready = self._conditions.can_serve and self._open.keys() <= excused
        if has_result or is_ready != self.is_running:
            if self.is_running or (has_result and at_us - self._since_us <= self._times.answer_us):
                self._served_us += at_us - self._since_us
            self._since_us, self.is_running = at_us, is_ready

    def expect(self, now_us: int, client: NodeId) -> None:
        """Start timing a client's wait for a result, unless it is timed already."""
        if client not in self._wait_starts:
            self._wait_starts[client] = self._stopwatch_us(now_us)

    def renew(self, now_us: int, client: NodeId) -> None:
        """Restart the wait of a client that has come back. A second restart is granted only if the
        client is overdue by then. Otherwise a client that keeps coming and going would hold up the
        others for ever."""
        if client not in self._renewed or self.is_overdue(now_us, client):
            self.forget(client)
            self.expect(now_us, client)
            self._renewed.add(client)

    def forget(self, client: NodeId) -> None:
        """Stop timing a client's wait, because it got a result or was declared absent."""
        self._wait_starts.pop(client, None)
        self._renewed.discard(client)

    def is_overdue(self, now_us: int, client: NodeId) -> bool:
        """Whether a client has waited long enough to count as absent."""
        start_us = self._wait_starts.get(client)
        return (
            start_us is not None
            and self._stopwatch_us(now_us) >= start_us + self._times.patience_us
        )

    def first(self, now_us: int) -> tuple[NodeId, int] | None:
        """The longest-waiting client, and the service time left until it counts as absent."""
        for client, start_us in self._wait_starts.items():
            return client, start_us + self._times.patience_us - self._stopwatch_us(now_us)
        return None

    def _stopwatch_us(self, now_us: int) -> int:
        """The stopwatch: the total time for which the network has served."""
        return self._served_us + (now_us - self._since_us if self.is_running else 0)
