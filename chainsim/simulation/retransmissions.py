"""Speeds up long outages by skipping the clients' retransmissions while no block can be decided.

When crashes leave no quorum, or no validator to lead it, the clients repeat their requests over and
over. The simulator can jump over idle time (see ``skipping``), but not while new requests arrive.

A retransmission has no effect, though, if each validator is either down, or has the request and
ignores a repetition. A client with only such requests is *parked*: its timer stops, and the
messages that it would have sent are only counted. The timer resumes its original rhythm when the
client has something else to do or a fault changes.

Parking never looks at future events. So the retransmissions that would be in flight when a
validator restarts are missing, and the result is an estimate. Only long runs with random latencies
use it.

A replica allows this with its optional attribute ``ignores_repeats``, which is true while it sends
nothing in response to a request that is already in its pool.
"""

from functools import partial
from typing import Final

import msgspec

from chainsim.simulation.cluster import Cluster
from chainsim.simulation.faults.scheduler import FaultScheduler
from chainsim.simulation.host import SimHost
from chainsim.simulation.repetition import Repetition
from chainsim.trace.quorums import can_decide
from chainsim.trace.records import Skipped
from consensus.effects import Effect
from consensus.events import Event
from nodes.client import Client
from nodes.client_retries import RETRANSMIT
from nodes.validator import Validator


class Parked(msgspec.Struct):
    """A client whose retransmissions are skipped from ``since_us`` on."""

    client: Client
    since_us: int
    counted_until_us: int


class Retransmissions:
    """Parks the clients whose retransmissions have no effect, and counts those messages."""

    def __init__(self, world: Cluster, faults: FaultScheduler, repetition: Repetition) -> None:
        self._world: Final = world
        self._faults: Final = faults
        self._repetition: Final = repetition
        self._parked: Final[dict[SimHost, Parked]] = {}
        self.changes = 0
        """The number of times that a client was parked or released."""

    def review(self, now_us: int) -> None:
        """Park the clients that only repeat what the running validators ignore."""
        running = self._stalled_members(now_us)
        if running is None:
            self.release_all(now_us)
            return
        for host in self._world.hosts[1:]:  # index 0 is a placeholder
            client = host.node
            if (
                RETRANSMIT in host.timers.ids
                and isinstance(client, Client)
                and host.clock is None  # its clock is exact
                and host.occupied_until_us < now_us
                and self._is_ignored(now_us, client, running)
            ):
                self.changes += 1
                self._parked[host] = Parked(client, now_us, now_us)
                host.set_handler(partial(self._handle, host), forget=[RETRANSMIT])

    def _stalled_members(self, now_us: int) -> list[Validator] | None:
        """Return the running validators if clients may be parked, and otherwise None. Parking
        requires that those validators can't decide a block, and all ignore repeated requests."""
        world, settings = self._world, self._world.settings
        if world.closed or not (self._faults.active and settings.may_estimate(now_us)):
            return None
        if settings.has_fixed_latencies or settings.is_unreliable:
            return None
        committee = world.committee()
        if committee is None or not self._faults.spares_messages():
            return None
        running = []
        for host in world.validators:
            if host.up and host.id in committee:
                if not (isinstance(host.node, Validator) and host.node.ignores_repeats):
                    return None
                running.append(host.node)
        return None if can_decide(committee, {node.id for node in running}) else running

    @staticmethod
    def _is_ignored(now_us: int, client: Client, running: list[Validator]) -> bool:
        """Whether the client only retransmits requests that all running validators have."""
        requests = client.steady_requests(now_us)
        return bool(requests) and all(
            validator.committee == client.committee and request in validator.mempool
            for validator in running
            for request in requests
        )

    def _handle(self, host: SimHost, event: Event) -> list[Effect]:
        """Pass an event to a parked client, and release the client if it responds with any effect.
        A new submission that is merely queued has none."""
        delay_us = self._count_retransmissions(event.now_us, host)
        effects = self._parked[host].client.handle(event)
        if effects:
            self._release(event.now_us, host, delay_us)
        return effects

    def release_all(self, now_us: int) -> None:
        """Let all parked clients retransmit again."""
        for host in list(self._parked):
            self._release(now_us, host, self._count_retransmissions(now_us, host))

    def _release(self, now_us: int, host: SimHost, delay_us: int) -> None:
        parked = self._parked.pop(host)
        self.changes += 1
        self._world.recorder.note(Skipped(now_us, host.id, parked.since_us))
        host.set_handler(parked.client.handle, forget=())
        host.timers.set(now_us, RETRANSMIT, delay_us)

    def count(self, now_us: int) -> None:
        """Add the retransmissions that were skipped before ``now_us`` to the message counters, and
        notify the checks. Nothing is written to the trace, which must not depend on when this is
        called, for example at a pause."""
        for host, parked in self._parked.items():
            self._count_retransmissions(now_us, host)
            self._world.recorder.detail(Skipped(now_us, host.id, parked.since_us))

    def _count_retransmissions(self, now_us: int, host: SimHost) -> int:
        """Count a parked client's retransmissions up to ``now_us``, and return the time until its
        next one."""
        parked = self._parked[host]
        client, since_us = parked.client, parked.counted_until_us
        parked.counted_until_us = now_us
        repeats, delay_us = client.skip_retransmissions(now_us)
        self._repetition.add_broadcasts(host.id, client.committee.ids, repeats, since_us, now_us)
        return delay_us
