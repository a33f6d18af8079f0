"""The faults of machines in a random run of a protocol alone: restarts, slow disks, and link
resets.

The *kernel* runs the protocol's nodes, and ``Moves`` has the odds of the run's faults. A *phase* is
all messages of one kind in one round. An *ordered* link behaves like a TCP connection. ``plan``
calls a method with a process and one more argument after a delay.
"""

from __future__ import annotations

from typing import Final

from chainsim.explore.protocol.moves import PERCENT, Moves
from chainsim.users_protocols.protocol_run.kernel import Kernel
from chainsim.users_protocols.protocol_run.messages import Message
from chainsim.users_protocols.protocol_run.network import Network
from chainsim.users_protocols.protocol_run.process import Process
from scenarios.support.rng import Stream

MAX_BOOTS: Final = 4
"""The number of boots after which a process no longer restarts by chance."""


class FaultyMachines(Network):
    """A network whose nodes may crash. ``Adversary`` decides when, and what the links lose."""

    def __init__(self, kernel: Kernel, moves: Moves, stream: Stream) -> None:
        super().__init__(kernel, stream)
        self._moves: Final = moves
        for process in kernel.processes.values():
            # A twin, the second process of a Byzantine validator, has a name that differs from its
            # id.
            if moves.twins or process.name == process.id:
                if moves.slow_disks:
                    kernel.slow_down(process)
                self.join(process)
        self._processes: Final = [process for copies in self.copies.values() for process in copies]
        self._fatal_kinds: Final[dict[str, bool]] = {}
        """Whether a restart may follow a message of each kind."""
        self._restarted: Final[set[tuple[str, int, int, str]]] = set()
        self._resetting: Final[set[tuple[str, str]]] = set()
        """The ordered links that have lost a message, by sender and receiver."""
        self._syncing: Final[set[Process]] = set()

    # Ordered links

    def _break_link(self, sender: Process, receiver: Process) -> None:
        """An ordered link loses a message only with all that follow, until it is reset."""
        link = sender.id, receiver.id
        if link not in self._resetting and not (sender.is_byzantine or receiver.is_byzantine):
            self._resetting.add(link)
            self.plan(self.timeout_us // 4, self._reset, sender, receiver)

    def _reset(self, sender: Process, receiver: Process) -> None:
        self._resetting.discard((sender.id, receiver.id))
        self.kernel.reset(sender, receiver)
        self._after_step(sender)
        self._after_step(receiver)

    # Crashes and disks

    def _consider_restart(self, sender: Process, message: Message) -> None:
        """Let a node restart after its first message in a phase, for a few kinds of message."""
        if message.kind not in self._fatal_kinds:
            self._fatal_kinds[message.kind] = self.stream.chance(40 * PERCENT)
        phase = sender.name, message.index, message.round, message.kind
        if self._fatal_kinds[message.kind] and phase not in self._restarted:
            self._restarted.add(phase)
            if sender.boots < MAX_BOOTS and self.stream.chance(self._moves.restarting):
                # A restart resets ordered links, so the message must arrive first.
                after_us = self.timeout_us // 8 if self.kernel.is_ordered else 0
                self.plan(after_us, self._restart, sender)

    def _crash_point(self, process: Process) -> int | None:
        """Once in 128 steps, plan a restart, and return the number of actions after which the step
        crashes. Otherwise None."""
        if self._moves.restarting and process.boots < MAX_BOOTS and not self.stream.bits(7):
            self.plan(self.timeout_us // 8, self._restart, process)
            return 1 + self.stream.below(4)
        return None

    def _restart(self, process: Process, _nothing: None) -> None:
        pending = len(process.disk.pending) if self._moves.tears_writes else 0
        self.kernel.restart(process, self.stream.between(0, pending))
        for peer in self._processes:  # peers hear of it over ordered links
            self._after_step(peer)

    def _after_step(self, process: Process) -> None:
        """Plan the end of a slow disk's sync."""
        if process.disk.syncs and process not in self._syncing:
            self._syncing.add(process)
            self.plan(2 * self.latency_us(), self._sync, process)

    def _sync(self, process: Process, _nothing: None) -> None:
        self._syncing.discard(process)
        for _ in range(len(process.disk.syncs)):
            self.kernel.sync(process)
        self._after_step(process)
