"""Carries out the fault ``outsider``: an attacker that sends forged proposals and votes.

It signs with a key of its own, or with *former keys*: those of validators of earlier epochs.

An outsider has no host, so that it can join a running simulation without changing the numbers and
random draws of the others. Its messages use no link, and are no part of the network's traffic: they
appear in the queues of the validators as events of the world itself.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator
from typing import Final

from chainsim.simulation.cluster import Cluster
from chainsim.simulation.faults.windows import Window
from chainsim.simulation.host import SimHost
from chainsim.simulation.scheduler import COUNTER_SHIFT, FAULT, MESSAGE
from consensus.crypto import Signer
from consensus.messages import Batch, Message, signed
from consensus.types import Member, NodeId
from nodes.touched import ATTACKS
from nodes.validator import Validator
from scenarios.faults.outsider import FORMER_KEYS
from scenarios.faults.primitives import Intrude

NAME: Final = "(outsider)"
"""The outsider's own name, which no node of a scenario can have."""
MIN_GAP_US: Final = 250_000
BACK_OFF: Final = 10
"""The gap between attempts grows to this fraction (one in so many) of the fault's age. A day then
has about 120 attempts, and the idle time between them is skipped."""
FORMER_PACE: Final = (25_000, 100)
"""(``MIN_GAP_US``, ``BACK_OFF``) for an outsider with former keys. It tries more often, because its
votes matter only while a proposal is open."""
_FIRST_EVENT: Final = 1 << 35
"""Above the numbers of the events that begin and end faults, which therefore come first."""


class Outsiders:
    """Makes the attempts of all active outsiders. ``announce`` is called before each, so that a
    period with an attempt is never taken for a sample of idle time."""

    def __init__(self, world: Cluster, announce: Callable[[int], None]) -> None:
        self._world: Final = world
        self._announce: Final = announce
        self._events = _FIRST_EVENT
        self._voted_at: Final[dict[NodeId, object]] = {}
        """Each validator's status and the latest proposal, when former keys last wrote to it."""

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
            for sender, key in self._signers(name, node):
                for message in self._forge(now_us, sender, key, node):
                    window.touched.add(ATTACKS)
                    self._send(now_us, host, message)
        min_gap_us, back_off = FORMER_PACE if name == FORMER_KEYS else (MIN_GAP_US, BACK_OFF)
        gap_us = max(min_gap_us, (now_us - window.began_us) // back_off)
        self.schedule(now_us + gap_us, window)

    def _signers(self, name: str, receiver: Validator) -> Iterator[tuple[NodeId, Signer]]:
        """The names and keys with which an attempt writes to ``receiver``."""
        world = self._world
        situation = receiver.status(), world.last_proposal
        if name != FORMER_KEYS:
            assert world.signer_of is not None
            yield receiver.leader if name == "primary" else name, world.signer_of(NAME)
        elif self._voted_at.get(receiver.id) != situation:  # no more load than a member causes
            self._voted_at[receiver.id] = situation
            for member in _former_members(receiver):
                ring = world.network.hosts[member.id].keys
                if ring and (key := ring.find(member.public_key)):
                    yield member.id, key

    def _forge(self, now_us: int, sender: str, key: Signer, receiver: Validator) -> list[Message]:
        """A proposal and votes for the receiver's next block. They name the receiver's epoch,
        because a former key is valid in an earlier one, and would count towards f there."""
        if sender == receiver.id:
            return []  # a validator knows what it has sent itself
        world, protocol = self._world, self._world.protocol
        view, _, executed, _ = receiver.status()
        origin = receiver.ledger.genesis.hash, receiver.committee.epoch, sender
        batch = Batch(now_us, (), proposer=sender)
        proposal = protocol.proposal(*origin, view, executed + 1, batch.digest, batch=batch)
        # Its votes would do most harm by completing the quorum for a genuine proposal.
        backed = world.last_proposal
        if backed is None or backed.epoch != proposal.epoch or backed.sequence <= executed:
            backed = proposal
        votes = [vote(*origin, *backed.slot(), backed.digest) for vote in protocol.votes]
        return [signed(message, key) for message in (proposal, *votes)]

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


def _former_members(validator: Validator) -> list[Member]:
    """The names and keys of earlier epochs that the validator's committee no longer lists."""
    members = list(validator.ledger.genesis.committee.members)
    for certified in validator.full.states_since(0):
        if certified.state.epoch < validator.committee.epoch:
            members += certified.state.members
    return [
        member for member in dict.fromkeys(members) if member not in validator.committee.members
    ]
