"""Makes the message of a fault ``send-message``, and puts it into the queues of its receivers.

The message bypasses the network. So a test can cut a validator off, or hold all its peers'
messages, and then hand it exactly the messages that it wants. The sender need not be running.
"""

from typing import Final

from chainsim.simulation.cluster import Cluster
from chainsim.simulation.faults.outsiders import NAME as OUTSIDER
from chainsim.simulation.faults.sending.archive import Archive
from chainsim.simulation.faults.sending.recipes import RecipeError, RecipeReader
from chainsim.simulation.faults.windows import Window
from chainsim.simulation.host import SimHost
from chainsim.simulation.scheduler import COUNTER_SHIFT, INSTANCE_SHIFT, MESSAGE, RECEIVER_SHIFT
from chainsim.trace.records import Sent
from consensus.messages import Message
from consensus.types import NodeId
from nodes.touched import ATTACKS
from scenarios.faults.primitives import Hand

_FIRST_EVENT: Final = 3 << 34
"""The start of the event numbers of deliveries, above those that an outsider uses."""


def is_sent_by_fault(flight: int) -> bool:
    """Whether ``flight``, the id of a message's way to one receiver, is that of a ``Courier``."""
    return _FIRST_EVENT << COUNTER_SHIFT < flight << RECEIVER_SHIFT < 1 << INSTANCE_SHIFT


class Courier:
    """Delivers the messages of the faults. These may refer to any earlier message, so the run must
    keep its messages from the start."""

    def __init__(self, world: Cluster) -> None:
        self._world: Final = world
        self._archive: Final = Archive(world.emitter.keep_messages())
        self._events = _FIRST_EVENT
        self.flights: dict[NodeId, int] = {}
        """Receiver -> the ``MessageMoved.flight`` of the last message."""

    @property
    def archive(self) -> Archive:
        """The true messages so far."""
        self._archive.catch_up()
        return self._archive

    def send(self, now_us: int, window: Window) -> None:
        """Carry out one fault, or note in its ``window`` why that is impossible."""
        world, signers = self._world, window.planned.fault.selectors()
        (hand,) = window.of(Hand)
        self.flights = {}
        try:
            message = RecipeReader(world, self.archive, signers).read(hand.message)
        except RecipeError as error:
            window.touched.why = str(error)
            return
        receivers = [host for host in window.hit(hand.nodes) if host.up]
        if not receivers:
            window.touched.why = "no receiver was running"
            return
        # Anybody can repeat a message, or put a false signature on one. The checks must not blame
        # the validator that such a message names.
        author = message.sender if message.sender in signers else OUTSIDER
        if author != OUTSIDER:
            world.emitter.record_crafted(now_us, message)
        if message.TYPE in world.recorder.sent:
            to = tuple(host.id for host in receivers)
            world.recorder.leaves(Sent(now_us, author, to, message))
        for host in receivers:
            window.touched.add(ATTACKS)
            self._post(now_us, host, message)

    def _post(self, now_us: int, host: SimHost, message: Message) -> None:
        world = self._world
        self._events += 1
        event_id = self._events << COUNTER_SHIFT
        self.flights[host.id] = event_id >> RECEIVER_SHIFT
        if world.recorder.messages:
            world.network.moved(now_us, message.sender, "sent", host.id, message, event_id)
        if host.inbox is not None:
            host.inbox.add(now_us, event_id, message)
        else:
            world.scheduler.push(now_us, MESSAGE, event_id, self._arrive, (host, message))

    def _arrive(self, now_us: int, event_id: int, delivery: tuple[SimHost, Message]) -> None:
        world = self._world
        host, message = delivery
        if world.recorder.messages and host.up:
            world.network.moved(now_us, host.id, "delivered", message.sender, message, event_id)
        arrive = host.arrive_recorded if world.recorder.arriving else host.arrive
        arrive(now_us, event_id, message)
