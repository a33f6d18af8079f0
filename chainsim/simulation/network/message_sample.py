"""Keeps an even sample of a run's messages, so that its report can draw them without a replay.

The sample has every ``every``-th *slot* (a sequence or request number), so that a proposal is kept
with its votes. Whenever it is full, it halves the periodic STATUS messages, which matter least.
Once they are gone, ``every`` doubles instead.

Sending must stay cheap, so the sample only notes what decides a message's arrival times, and
computes them at the end. They are right only if nothing is lost, copied or delayed on its way.
"""

from collections import Counter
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
        self._statuses: Final = Counter[NodeId]()
        """The number of STATUS messages by sender, so that each sender's are thinned alike."""
        self._every_status = 1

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
        every = self.every
        if type(message) is Status:
            self._statuses[sender] += 1
            # These slots count from 2, because no rate would drop slot 1.
            slot, every = self._statuses[sender] + 1, self._every_status
        if (slot - 1) % every or self.has_overflowed:
            return
        self._sendings.append((slot, now_us, sender, targets, message, words, start_ns, each_ns))
        self._flights += len(targets)
        while self._flights > MAX_FLIGHTS and not self.has_overflowed:
            self._halve()

    def _halve(self) -> None:
        has_statuses = any(type(kept[4]) is Status for kept in self._sendings)
        if has_statuses:
            self._every_status *= 2
        else:
            self.every *= 2
        self._sendings = list(filter(self._is_kept, self._sendings))
        self._flights = sum(len(kept[3]) for kept in self._sendings)
        self.has_overflowed = not has_statuses and self._flights > MAX_FLIGHTS

    def _is_kept(self, sending: _Sending) -> bool:
        every = self._every_status if type(sending[4]) is Status else self.every
        return (sending[0] - 1) % every == 0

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
