"""Fills the queues of a paused process with the messages of skipped idle time.

They are only repetitions, but the process must read them when it continues, and they leave less
room for the messages that follow them.
"""

from __future__ import annotations

from collections import Counter
from typing import Final

from chainsim.simulation.devices.cpu import CLIENTS, CONSENSUS, SENDER_LIMIT
from chainsim.simulation.host import Host
from chainsim.simulation.network.datagrams import Network
from chainsim.simulation.network.ordered import OrderedNetwork
from chainsim.simulation.processor import OF_CLIENTS
from chainsim.simulation.scheduler import INSTANCE_SHIFT
from consensus.events import Receive
from consensus.messages import Message


class Backlog:
    """The messages that reached a paused host in the sampled period, which has just ended."""

    def __init__(self, network: Network, host: Host, since_us: int, period_us: int) -> None:
        self._network: Final = network
        self._host: Final = host
        self._period_us: Final = period_us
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
        host, network = self._host, self._network
        is_limited = not isinstance(network, OrderedNetwork)  # connections have flow control
        refused: list[Message] = []
        while times and len(refused) < len(self._sample):
            done, times, refused = done + 1, times - 1, []
            for sampled_us, event_id, message in self._sample:
                queue = _queue_of(event_id, message)
                if is_limited and self._lengths[queue] >= SENDER_LIMIT:
                    refused.append(message)
                    network.dropped[type(message), "overflow"] += 1
                    continue
                self._lengths[queue] += 1
                at_us = sampled_us + done * self._period_us
                if host.inbox is None:
                    host.ingress.push(*queue, (Receive, event_id, message), at_us, limited=False)
                else:
                    host.inbox.add(at_us, event_id, message)
        for message in refused:  # if any repetitions are left, all queues are full
            network.dropped[type(message), "overflow"] += times


def _queue_of(event_id: int, message: Message) -> tuple[int, int]:
    """The class and the sender of the queue in which a message waits."""
    return CLIENTS if type(message) in OF_CLIENTS else CONSENSUS, event_id >> INSTANCE_SHIFT
