"""The queues in front of a node's simulated CPU, and the trace record of its work.

``processor`` puts events here while the CPU is busy. There are three *classes* of events, in order
of priority: the node's own, consensus messages, and client requests.
"""

from collections import deque
from collections.abc import Iterable
from typing import Any, Final

from chainsim.trace.records import Worked
from consensus.effects import Compute, Effect
from consensus.types import NodeId

OWN: Final = 0
"""The queue class of local events: timers and the user's submissions."""
CONSENSUS: Final = 1
CLIENTS: Final = 2
"""The queue class of client requests, which wait behind consensus messages (PBFT rule 32)."""

SENDER_LIMIT: Final = 10_000
"""The maximum number of queued events per sender and class; further ones are dropped."""

Item = tuple[Any, int, Any]
"""A queued event: (event type, event id, payload)."""


class Ingress:
    """The queue of a busy CPU: strict priority between classes, round-robin between senders.

    A validator that is saturated by its blocks would never read a request. So after a timer that
    had to wait for the CPU, each sender of requests gets one turn ahead of consensus messages.
    """

    __slots__ = ("_granted", "_queues", "_turns", "popped_class", "popped_us", "waiting")

    def __init__(self) -> None:
        self._queues: tuple[dict[int, deque[tuple[int, Item]]], ...] = ({}, {}, {})
        self._turns: tuple[deque[int], ...] = (deque(), deque(), deque())
        """For each class, the senders with waiting events, in the order of their turns."""
        self._granted = 0
        """The number of client messages that may overtake the next consensus message."""
        self.waiting = 0
        self.popped_class = self.popped_us = 0
        """Class and arrival time of the item that ``pop`` returned last."""

    @property
    def owns(self) -> bool:
        """Whether a local event, or a client message with a granted turn, is next in line."""
        return bool(self._turns[OWN] or self._granted)

    def grant_turns(self) -> None:
        """Let one message of each waiting client overtake the consensus messages."""
        self._granted = len(self._turns[CLIENTS])

    def push(
        self, class_: int, sender: int, item: Item, now_us: int = 0, *, limited: bool = True
    ) -> bool:
        """Add an item; False if its sender's queue is ``limited`` and full."""
        queues = self._queues[class_]
        queue = queues.get(sender)
        if queue is None:
            queues[sender] = deque(((now_us, item),))
            self._turns[class_].append(sender)
        elif len(queue) < SENDER_LIMIT or not limited:
            queue.append((now_us, item))
        else:
            return False
        self.waiting += 1
        return True

    def pop(self) -> Item:
        """The next item. Raises ``IndexError`` when nothing waits."""
        for class_, turns in enumerate(self._turns):
            if turns and not (class_ == CONSENSUS and self._granted):
                if class_ == CLIENTS and self._granted:
                    self._granted -= 1
                sender = turns.popleft()
                queues = self._queues[class_]
                queue = queues[sender]
                self.popped_class = class_
                self.popped_us, item = queue.popleft()
                if queue:
                    turns.append(sender)
                else:
                    del queues[sender]
                self.waiting -= 1
                return item
        raise IndexError("nothing waits")

    def items(self) -> list[Item]:
        """All waiting items."""
        return [item for _, item in self.timed_items()]

    def timed_items(self) -> list[tuple[int, Item]]:
        """All waiting items, each after its arrival time."""
        return [entry for queues in self._queues for queue in queues.values() for entry in queue]

    def clear(self) -> list[Item]:
        """Empty the queues, and return what was in them."""
        lost = self.items()
        for queues, turns in zip(self._queues, self._turns, strict=True):
            queues.clear()
            turns.clear()
        self.waiting = self._granted = 0
        return lost


def worked_record(now_us: int, node: NodeId, cost_us: int, effects: Iterable[Effect]) -> Worked:
    """Build the ``Worked`` trace record that sums the ``Compute`` effects."""
    work = [effect for effect in effects if type(effect) is Compute]
    return Worked(
        now_us,
        node,
        cost_us,
        sum(effect.signatures for effect in work),
        sum(effect.verifications for effect in work),
        sum(effect.transactions for effect in work),
    )
