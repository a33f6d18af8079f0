"""Skips the clients' retransmissions while crashes leave no quorum, or no validator to lead it.

A busy market is never idle as a whole, because new requests keep arriving. But a retransmission has
no effect if each validator is either down, or has the request and ignores a repetition. A client
with only such requests is *parked*: its timer stops, and its retransmissions are only counted. The
timer runs again, in its old phase, when the client has something else to do or a fault changes.

As in ``skipping``, no decision depends on future events. So the retransmissions that would be in
flight when a validator restarts are missing, and the result is an estimate. Only long runs with
random latencies use it.

A replica allows this with its optional attribute ``ignores_repeats``, which is true while it sends
nothing in response to a request that is already in its pool.
"""

from __future__ import annotations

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
        for host in self._world.hosts[1:]:
            client = host.node
            if (
                RETRANSMIT in host.timers.ids
                and isinstance(client, Client)
                and host.clock is None
                and host.occupied_until_us < now_us
                and self._is_ignored(now_us, client, running)
            ):
                self.changes += 1
                self._parked[host] = Parked(client, now_us, now_us)
                host.set_handler(partial(self._handle, host), forget=[RETRANSMIT])

    def _stalled_members(self, now_us: int) -> list[Validator] | None:
        """The running members, if they can't decide and ignore repeated requests; else None."""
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
        requests = client.steady_requests(now_us)
        return bool(requests) and all(
            validator.committee == client.committee and request in validator.mempool
            for validator in running
            for request in requests
        )

    def _handle(self, host: SimHost, event: Event) -> list[Effect]:
        """Pass an event to a parked client. It stays parked if it only queues a submission."""
        delay_us = self._advance(event.now_us, host)
        effects = self._parked[host].client.handle(event)
        if effects:
            self._release(event.now_us, host, delay_us)
        return effects

    def release_all(self, now_us: int) -> None:
        """Let all parked clients retransmit again."""
        for host in list(self._parked):
            self._release(now_us, host, self._advance(now_us, host))

    def _release(self, now_us: int, host: SimHost, delay_us: int) -> None:
        parked = self._parked.pop(host)
        self.changes += 1
        self._world.recorder.note(Skipped(now_us, host.id, parked.since_us))
        host.set_handler(parked.client.handle, forget=())
        host.timers.set(now_us, RETRANSMIT, delay_us)

    def count(self, now_us: int) -> None:
        """Add the retransmissions that were skipped before ``now_us`` to the counters, and tell
        the checks of them. The trace must not show where a run paused, so it gets no record."""
        for host, parked in self._parked.items():
            self._advance(now_us, host)
            self._world.recorder.detail(Skipped(now_us, host.id, parked.since_us))

    def _advance(self, now_us: int, host: SimHost) -> int:
        """Count a client's retransmissions before ``now_us``; return the time until its next."""
        parked = self._parked[host]
        client, since_us = parked.client, parked.counted_until_us
        parked.counted_until_us = now_us
        repeats, delay_us = client.skip_retransmissions(now_us)
        self._repetition.add_broadcasts(host.id, client.committee.ids, repeats, since_us, now_us)
        return delay_us
