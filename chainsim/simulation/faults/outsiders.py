"""Carries out the fault ``outsider``.

An outsider has no host, so that it can join a running simulation without changing the numbers and
random draws of the others. Its messages use no link, and are no part of the network's traffic: they
appear in the queues of the validators as events of the world itself.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Final

from chainsim.simulation.cluster import Cluster
from chainsim.simulation.faults.windows import Window
from chainsim.simulation.host import SimHost
from chainsim.simulation.scheduler import COUNTER_SHIFT, FAULT, MESSAGE
from consensus.messages import Batch, Message, signed
from nodes.touched import ATTACKS
from nodes.validator import Validator
from scenarios.faults.primitives import Intrude

NAME: Final = "(outsider)"
"""The outsider's own name, which no node of a scenario can have."""
MIN_GAP_US: Final = 250_000
BACK_OFF: Final = 10
"""The gap between attempts grows to this fraction (one in so many) of the fault's age. A day then
has about 120 attempts, and the idle time between them is skipped."""
_FIRST_EVENT: Final = 1 << 35
"""Above the numbers of the events that begin and end faults, which therefore come first."""


class Outsiders:
    """Makes the attempts of all active outsiders. ``announce`` is called before each, so that a
    period with an attempt is never taken for a sample of idle time."""

    def __init__(self, world: Cluster, announce: Callable[[int], None]) -> None:
        self._world: Final = world
        self._announce: Final = announce
        self._events = _FIRST_EVENT

    def schedule(self, at_us: int, window: Window) -> None:
        """Plan an attempt. No CPU looks ahead beyond an event with the priority of a fault."""
        self._world.scheduler.push(at_us, FAULT, self._event_id(), self._attempt, window)

    def stop(self, window: Window) -> None:
        self._world.scheduler.cancel(self._attempt, window)

    def _event_id(self) -> int:
        self._events += 1
        return self._events << COUNTER_SHIFT

    def _attempt(self, now_us: int, _event_id: int, window: Window) -> None:
        if self._world.closed:
            return
        self._announce(now_us)
        name = next(window.of(Intrude)).impersonates or NAME
        for host in self._world.validators:
            node = host.node
            if not isinstance(node, Validator) or host.id not in node.committee:
                continue
            sender = node.leader if name == "primary" else name
            if sender != host.id:  # a validator knows what it has sent itself
                for message in self._forge(now_us, sender, node):
                    window.touched.add(ATTACKS)
                    self._send(now_us, host, message)
        gap_us = max(MIN_GAP_US, (now_us - window.began_us) // BACK_OFF)
        self.schedule(now_us + gap_us, window)

    def _forge(self, now_us: int, sender: str, receiver: Validator) -> list[Message]:
        """A proposal and votes for the receiver's next block, signed with the outsider's key."""
        world, protocol = self._world, self._world.protocol
        assert world.signer_of is not None
        view, _, executed, _ = receiver.status()
        origin = receiver.ledger.genesis.hash, receiver.committee.epoch, sender
        batch = Batch(now_us, (), proposer=sender)
        proposal = protocol.proposal(*origin, view, executed + 1, batch.digest, batch=batch)
        # Its votes would do most harm by completing the quorum for a genuine proposal.
        backed = world.last_proposal
        if backed is None or backed.epoch != proposal.epoch or backed.sequence <= executed:
            backed = proposal
        votes = [vote(*origin, *backed.slot(), backed.digest) for vote in protocol.votes]
        return [signed(message, world.signer_of(NAME)) for message in (proposal, *votes)]

    def _send(self, now_us: int, host: SimHost, message: Message) -> None:
        event_id = self._event_id()
        if host.inbox is not None:
            host.inbox.add(now_us, event_id, message)
        else:
            self._world.scheduler.push(now_us, MESSAGE, event_id, self._arrive, (host, message))

    def _arrive(self, now_us: int, event_id: int, delivery: tuple[SimHost, Message]) -> None:
        host, message = delivery
        arrive = host.arrive_recorded if self._world.recorder.arriving else host.arrive
        arrive(now_us, event_id, message)
