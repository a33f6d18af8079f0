"""Runs one node of ``run --real``, and injects the scenario's latencies and faults.

A *driver* connects a node's logic to real sockets, files and timers. This one also consults the
process's ``Conditions``, which know the active faults. They have a ``Site`` for each node, which
holds what a fault can change: the node's clock, its speed and its event handler.

The driver writes its trace to a ``Journal``, which the parent process reads and checks.
"""

import os
import signal
from collections.abc import Callable
from pathlib import Path
from typing import Final

import trio

from chainsim.processes.driver import Driver, Role
from chainsim.processes.files import Flush
from chainsim.processes.journal import DiskFaultTriggered, Journal, Synced
from chainsim.processes.local.conditions import Conditions
from chainsim.simulation.twin_routes import addressees, receivers
from chainsim.support import wall_clock
from chainsim.trace.records import Claimed, Proposed
from consensus.effects import Broadcast, Claim, Effect, Send
from consensus.events import Event
from consensus.messages import Message, Proposal
from consensus.types import NodeId
from nodes.client import Client
from nodes.effects import SubmissionRefused
from nodes.host import Write
from nodes.touched import SLOW_FSYNCS, SLOWED
from scenarios.support.rng import PPM


class FaultyDriver(Driver):
    """Driver of one node of ``run --real``, with fault injection."""

    def __init__(
        self,
        role: Role,
        folder: Path,
        journal: Journal,
        now_us: Callable[[], int],
        conditions: Conditions,
        scheduled: Callable[[], None],
    ) -> None:
        """``scheduled`` is called when this driver has queued an event in ``conditions``."""
        self._site: Final = conditions.sites[role.node.id]
        super().__init__(role, folder, journal, now_us, self._site.timers)
        self._conditions: Final = conditions
        self._scheduled: Final = scheduled
        self._site.node, self._site.handler = role.node, role.node.handle
        self._site.deliver, self._site.send = self.deliver, self._send_for_twin
        # Report how much of each file is synced. To imitate a power loss, the parent truncates the
        # files to these lengths.
        journal.add(Synced(self.id, self._files.flush().superblock.marks))

    def boot(self, at_us: int) -> None:
        super().boot(at_us)
        if isinstance(self.node, Client):
            # A request may have been signed before the restart, but not have reached the disk. It
            # will never be sent again, so report it as refused.
            for number in [n for n in self.user.signed_us if n not in self.node.open_numbers]:
                self._emit(SubmissionRefused(0, number, "disk-lost"))

    def clock_us(self, now_us: int) -> int:
        return self._site.local(now_us)

    def _handle(self, event: Event) -> list[Effect]:
        return self._site.handler(event)

    def _received(self, sender: NodeId, message: Message, size: int) -> None:
        """Puts a message from a socket on its simulated link, which may delay or drop it."""
        network, now_us = self._conditions.network, self.now_us()
        source = self._conditions.sites[sender]
        for name in receivers(network.twins, now_us, source, (self.id,), message):
            network.unicast(now_us, source, name, message)
        self._scheduled()

    def _send(self, effect: Send | Broadcast) -> None:
        """Leaves out the peers of the validator's second copy, its *twin*, if it has one."""
        if to := addressees(self._conditions.network.twins, self.now_us(), self._site, effect):
            super()._send(Broadcast(to, effect.message))

    def _send_for_twin(self, effect: Send) -> None:
        super()._send(effect)
        self.wake()

    def _claim(self, claim: Claim) -> None:
        """Traces a ``Claim``, in which the protocol code reports on its own state to the checks."""
        self._record(Claimed(self.now_us(), self.id, claim))

    def _announce(self, now_us: int, message: Message) -> None:
        super()._announce(now_us, message)
        if isinstance(message, Proposal) and self._conditions.faults.is_hostile(self._site):
            self._record(Proposed(now_us, self.id, message))

    # Slowdown faults sleep for the extra time that the work should have taken.

    async def _step(self, event: Event) -> None:
        # Measure only during a slowdown: reading the CPU time often causes a context switch.
        if not self._site.slowed_by:
            await super()._step(event)
            return
        began_ns = wall_clock.cpu_ns()
        effects = self._handle(event)
        took_s = (wall_clock.cpu_ns() - began_ns) / 1e9
        for counter in self._site.slowed_by:  # each slowdown fault counts its effects
            counter.add(SLOWED)
        await self._prolong(took_s, lambda: self._site.factor_ppm)
        self._act(effects)

    async def _sync(self, flush: Flush) -> None:
        began_s = trio.current_time()
        await super()._sync(flush)
        took_s = trio.current_time() - began_s
        for counter in self._site.fsyncs_slowed_by:
            counter.add(SLOW_FSYNCS)
        await self._prolong(took_s, lambda: self._site.fsync_factor_ppm)

    async def _prolong(self, took_s: float, factor_ppm: Callable[[], int]) -> None:
        """Sleeps so that work which took ``took_s`` seems slower by ``factor_ppm`` (2,000,000 is
        twice as slow). The factor is reread every 50 ms, so the delay ends when the fault does."""
        done_s = trio.current_time()
        while (left_s := done_s + took_s * (factor_ppm() / PPM - 1) - trio.current_time()) > 0:
            await trio.sleep(min(left_s, 0.05))

    # Faults that trigger on disk operations

    def _write(self, write: Write) -> None:
        self._die_at("full")
        super()._write(write)
        self._die_at("written")

    def _complete(self, mark: int, flush: Flush) -> None:
        super()._complete(mark, flush)
        self.journal.add(Synced(self.id, flush.superblock.marks))
        self._die_at("synced")

    def _die_at(self, boundary: str) -> None:
        """Kills this process if a disk fault is due at this point of a write. ``boundary`` is
        "full" (before the write, as on a full disk), "written" (after it) or "synced" (after
        fsync)."""
        if not self._conditions.strikes(self._site, boundary):
            return
        if boundary == "written" and self._syncs is None:
            # The write is still buffered in this process, and has to reach the file first.
            self._files.flush().write()
        self.journal.add(DiskFaultTriggered(self.id, boundary))
        self.journal.flush()
        os.kill(os.getpid(), signal.SIGKILL)
