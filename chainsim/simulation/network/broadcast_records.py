"""Builds the trace records of a broadcast that takes the network's fast path, all at once."""

from collections.abc import Iterator, Sequence

from chainsim.simulation.links import Plan
from chainsim.simulation.scheduler import RECEIVER_SHIFT
from chainsim.trace.records import MessageMoved
from consensus.messages import Message
from consensus.types import NodeId


def broadcast_records(
    now_us: int,
    sender: NodeId,
    plan: Plan,
    message: Message,
    event_id: int,
    arrivals_us: Sequence[int],
) -> Iterator[MessageMoved]:
    """Yields the sending of each copy of ``message``, and its delivery if ``arrivals_us`` has the
    time. That list is empty if the receivers have no inboxes, and so record their deliveries."""
    kind, size = message.KIND or message.TYPE, message.wire_size
    view, sequence = message.slot()
    for index, target in enumerate(plan.targets):
        peer, flight = target.host.id, (event_id | target.packed) >> RECEIVER_SHIFT
        yield MessageMoved(
            now_us, sender, "sent", kind, peer, view, sequence, size, "", flight, message
        )
        if arrivals_us:
            at_us = arrivals_us[index]
            yield MessageMoved(
                at_us, peer, "delivered", kind, sender, view, sequence, size, "", flight, message
            )
