"""Fills the queues of a paused process with the messages of skipped idle time.

To save time, the simulator runs one idle period as a *sample*, and jumps over its repetitions (see
``skipping``). A process that a fault has paused would have received the messages of those
repetitions. They matter, because it must work through them when it resumes, and because they take
up room in its queues. So this module queues copies of the sample's messages.
"""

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
"""The maximum length of a connection's queue, provided that the others can decide without the node.

With flow control (TCP) the queue is really unlimited, but simulating the answers to a day of
heartbeats would take most of the run's time. The cap lets the node catch up a few seconds too
early, which is harmless as long as the service doesn't depend on it.
"""


class Backlog:
    """Replays to a paused host the messages that it received in the sample, after ``since_us``."""

    def __init__(self, network: Network, host: SimHost, since_us: int, period_us: int) -> None:
        self._network: Final = network
        self._host: Final = host
        self._period_us: Final = period_us
        self._has_flow_control: Final = network.ORDERED
        self._limit: float = SENDER_LIMIT
        if self._has_flow_control:
            self._limit = MAX_UNAWAITED if _has_running_quorum(network) else inf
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
        for message in refused:  # the loop stops early once all queues are full; count the rest
            self._refuse(message, times)

    def _refuse(self, message: Message, times: int) -> None:
        if not self._has_flow_control:  # with flow control, the message waits at its sender
            self._network.dropped[type(message), "overflow"] += times


def _has_running_quorum(network: Network) -> bool:
    """Whether the network can decide blocks without the nodes that are down or paused."""
    running = {id_: host.node for id_, host in network.hosts.items() if host.up and not host.paused}
    committees = (node.committee for node in running.values() if isinstance(node, Validator))
    return any(can_decide(committee, running) for committee in committees)


def _queue_of(event_id: int, message: Message) -> tuple[int, int]:
    """Identifies a message's queue: (client or consensus traffic, number of the sender)."""
    return CLIENTS if type(message) in OF_CLIENTS else CONSENSUS, event_id >> INSTANCE_SHIFT
