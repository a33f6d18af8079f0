"""Carries out the fault ``outsider``: an attacker that sends forged proposals and votes.

The attacker signs with a key of its own, or with *former keys*: those of validators that belonged
to an earlier validator set (an earlier *epoch*). Every so often it makes an *attempt*, in which it
sends each validator a proposal and votes. A ``Window`` is one period during which the fault is
active.

The outsider is not a simulated host, because adding a host would change the numbering and the
random draws of the others. Its messages bypass the network and go straight into the validators'
queues.
"""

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
"""The gap between attempts is the fault's age divided by this number, but at least ``MIN_GAP_US``.
A simulated day then has only about 120 attempts, and the idle time between them can be skipped."""
FORMER_PACE: Final = (25_000, 100)
"""(``MIN_GAP_US``, ``BACK_OFF``) for an outsider with former keys. It tries more often, because its
votes matter only while a proposal is open."""
_FIRST_EVENT: Final = 1 << 35
"""The start of the outsiders' event numbers. Simultaneous events run in the order of their numbers,
and this is high enough for the beginning or end of a fault to run before an attempt."""


class Outsiders:
    """Makes the attempts of all active outsiders.

    ``announce(now_us)`` is called before each attempt. It tells the simulator that a fault acts
    now, so that this period is not mistaken for idle time that can be skipped.
    """

    def __init__(self, world: Cluster, announce: Callable[[int], None]) -> None:
        self._world: Final = world
        self._announce: Final = announce
        self._events = _FIRST_EVENT
        self._voted_at: Final[dict[NodeId, object]] = {}
        """Validator -> (its status, the latest proposal) when it was last sent messages under
        former keys. It gets no more of them until either value changes."""

    def schedule(self, at_us: int, window: Window) -> None:
        """Schedule an attempt. Like any fault event, it stops the simulated CPUs from running ahead
        of its time."""
        self._world.scheduler.push(at_us, FAULT, self._event_id(), self._send_forgeries, window)

    def stop(self, window: Window) -> None:
        self._world.scheduler.cancel(self._send_forgeries, window)

    def _event_id(self) -> int:
        self._events += 1
        return self._events << COUNTER_SHIFT

    def _send_forgeries(self, now_us: int, _event_id: int, window: Window) -> None:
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
        """Yield the (claimed sender, key) pairs with which to forge messages for ``receiver``.
        ``name`` says whom the outsider impersonates: a node, "primary" or ``FORMER_KEYS``."""
        world = self._world
        situation = receiver.status(), world.last_proposal
        if name != FORMER_KEYS:
            assert world.signer_of is not None
            yield receiver.leader if name == "primary" else name, world.signer_of(NAME)
        elif self._voted_at.get(receiver.id) != situation:  # vote no more often than a member
            self._voted_at[receiver.id] = situation
            for member in _former_members(receiver):
                ring = world.network.hosts[member.id].keys
                if ring and (key := ring.find(member.public_key)):
                    yield member.id, key

    def _forge(self, now_us: int, sender: str, key: Signer, receiver: Validator) -> list[Message]:
        """Return a signed proposal and votes for the receiver's next block.

        They name the receiver's current epoch. In an earlier epoch a former key is still valid, so
        its use there would count as one of the f Byzantine validators.
        """
        if sender == receiver.id:
            return []  # a validator knows what it has sent itself
        world, protocol = self._world, self._world.protocol
        view, _, executed, _ = receiver.status()
        origin = receiver.ledger.genesis.hash, receiver.committee.epoch, sender
        batch = Batch(now_us, (), proposer=sender)
        proposal = protocol.proposal(*origin, view, executed + 1, batch.digest, batch=batch)
        # Forged votes would do most harm by completing the quorum for a genuine proposal, so they
        # support the latest one if it is still open.
        voted_for = world.last_proposal
        if voted_for is None or voted_for.epoch != proposal.epoch or voted_for.sequence <= executed:
            voted_for = proposal
        votes = [vote(*origin, *voted_for.slot(), voted_for.digest) for vote in protocol.votes]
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
