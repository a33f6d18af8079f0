"""Keeps an even sample of a run's messages, so that its report can draw them without a replay.

The sample has every ``every``-th *slot* (a sequence or request number), so that a proposal is kept
with its votes. Whenever it is full, ``every`` doubles. Periodic STATUS messages are left out.

Sending must stay cheap, so the sample only notes what decides a message's arrival times, and
computes them at the end. They are right only if nothing is lost, copied or delayed on its way.
"""

from collections.abc import Iterator
from typing import Final

from chainsim.simulation.links import Target
from chainsim.simulation.network.transmission import Transmission
from consensus.messages import Message, Status
from consensus.types import NodeId

MAX_FLIGHTS: Final = 36_000
"""Limit on the *flights*, which are messages counted once for each receiver. A report draws no
more, at about 30 bytes each, so that browsers redraw smoothly."""

Words = tuple[int, ...] | dict[int, int]
"""The random bits for each receiver of a broadcast, indexed by ``SimHost.word``."""

_Sending = tuple[int, int, NodeId, tuple[Target, ...], Message, Words, int, int]
"""The arguments of ``MessageSample.add``."""


class MessageSample:
    """The sampled messages of one run, in sending order."""

    def __init__(self) -> None:
        self.every = 1
        self.has_overflowed = False
        """Whether doubling ``every`` made no room, so that the sample ends early."""
        self._sendings: list[_Sending] = []
        self._flights = 0

    def add(
        self,
        slot: int,
        now_us: int,
        sender: NodeId,
        targets: tuple[Target, ...],
        message: Message,
        words: Words,
        start_ns: int,
        each_ns: int,
    ) -> None:
        """Offers a message whose copies leave the sender's card from ``start_ns`` on, one every
        ``each_ns``. ``slot`` counts from 1, and grows by one with each repetition of a message."""
        if (slot - 1) % self.every or type(message) is Status or self.has_overflowed:
            return
        self._sendings.append((slot, now_us, sender, targets, message, words, start_ns, each_ns))
        self._flights += len(targets)
        if self._flights > MAX_FLIGHTS:
            self._halve()

    def _halve(self) -> None:
        self.every *= 2
        self._sendings = [kept for kept in self._sendings if not (kept[0] - 1) % self.every]
        self._flights = sum(len(kept[3]) for kept in self._sendings)
        self.has_overflowed = self._flights > MAX_FLIGHTS

    def messages(
        self, transmission: Transmission
    ) -> Iterator[tuple[int, NodeId, Message, list[tuple[NodeId, int]]]]:
        """Yields (time of sending, sender, message, each receiver with its time of arrival)."""
        for _, now_us, sender, targets, message, words, start_ns, each_ns in self._sendings:
            arrivals, leaves_ns = [], start_ns
            for target in targets:
                leaves_ns += each_ns
                took_us = transmission.latency_us(target, words[target.host.word])
                is_own = target.host.id == sender  # such a message never reaches the card
                at_us = now_us if is_own else (leaves_ns + 999) // 1000 + took_us
                arrivals.append((target.host.id, at_us))
            yield now_us, sender, message, arrivals
