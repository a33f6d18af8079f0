"""Fills the queues of a paused process with the messages of skipped idle time.

``skipping`` simulates one idle period as a *sample*, and jumps over its repetitions. A process that
a fault has paused would have received those messages all the same. It must read them when it
continues, and they leave less room for the messages that follow them.
"""

from __future__ import annotations

from collections import Counter
from math import inf
from typing import Final

from chainsim.simulation.devices.cpu import CLIENTS, CONSENSUS, SENDER_LIMIT
from chainsim.simulation.host import SimHost
from chainsim.simulation.network.datagrams import Network
from chainsim.simulation.processor import OF_CLIENTS
from chainsim.simulation.scheduler import INSTANCE_SHIFT
from chainsim.trace.quorums import can_decide
from consensus.events import Receive
from consensus.messages import Message
from nodes.validator import Validator

MAX_UNAWAITED: Final = 1000
"""The most skipped messages that are queued per connection, as long as a quorum runs.

Such a queue has no limit, and answering a day of heartbeats would cost most of the run's time.
Leaving them out lets the node catch up seconds sooner, but the service does not wait for it.
"""


class Backlog:
    """The messages that reached a paused host in the sampled period, which has just ended."""

    def __init__(self, network: Network, host: SimHost, since_us: int, period_us: int) -> None:
        self._network: Final = network
        self._host: Final = host
        self._period_us: Final = period_us
        self._has_flow_control: Final = network.ORDERED
        self._limit: float = SENDER_LIMIT
        if self._has_flow_control:
            self._limit = MAX_UNAWAITED if _runs_quorum(network) else inf
        waiting = [
            (at_us, id_, message)
            for at_us, (kind, id_, message) in host.ingress.timed_items()
            if kind is Receive
        ]
        if host.inbox is not None:
            waiting += host.inbox.arrivals
        self._lengths: Final = Counter(_queue_of(id_, message) for _, id_, message in waiting)
        self._sample: Final = sorted(arrival for arrival in waiting if arrival[0] > since_us)

    def repeat(self, done: int, times: int) -> None:
        """Let the sample arrive ``times`` more times, after ``done`` earlier repetitions."""
        host = self._host
        refused: list[Message] = []
        while times and len(refused) < len(self._sample):
            done, times, refused = done + 1, times - 1, []
            for sampled_us, event_id, message in self._sample:
                queue = _queue_of(event_id, message)
                if self._lengths[queue] >= self._limit:
                    refused.append(message)
                    self._refuse(message, 1)
                    continue
                self._lengths[queue] += 1
                at_us = sampled_us + done * self._period_us
                if host.inbox is None:
                    host.ingress.push(*queue, (Receive, event_id, message), at_us, limited=False)
                else:
                    host.inbox.add(at_us, event_id, message)
        for message in refused:  # if any repetitions are left, all queues are full
            self._refuse(message, times)

    def _refuse(self, message: Message, times: int) -> None:
        if not self._has_flow_control:  # a connection loses nothing
            self._network.dropped[type(message), "overflow"] += times


def _runs_quorum(network: Network) -> bool:
    """Whether a quorum of some running validator's committee, and a member that may lead it, are
    neither down nor paused."""
    running = {id_: host.node for id_, host in network.hosts.items() if host.up and not host.paused}
    committees = (node.committee for node in running.values() if isinstance(node, Validator))
    return any(can_decide(committee, running) for committee in committees)


def _queue_of(event_id: int, message: Message) -> tuple[int, int]:
    """The class and the sender of the queue in which a message waits."""
    return CLIENTS if type(message) in OF_CLIENTS else CONSENSUS, event_id >> INSTANCE_SHIFT
