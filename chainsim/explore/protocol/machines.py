"""Injects restarts, slow disks and connection resets into a random test run of a consensus
protocol.

Such a run has no ledger or clients. The ``Kernel`` executes the protocol's nodes (*processes*) one
event at a time, and ``Moves`` says which faults this run has, and how likely they are. An *ordered*
link behaves like a TCP connection. The inherited ``plan(delay, method, process, argument)``
schedules a call; a method that needs no argument takes ``_nothing``.
"""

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
    """A network whose nodes may crash. The subclass ``Adversary`` calls the private methods here,
    and decides which messages are lost."""

    def __init__(self, kernel: Kernel, moves: Moves, stream: Stream) -> None:
        super().__init__(kernel, stream)
        self._moves: Final = moves
        for process in kernel.processes.values():
            # A Byzantine validator has a second process, its *twin*, whose name is not its id.
            if moves.twins or process.name == process.id:
                if moves.slow_disks:
                    kernel.slow_down(process)
                self.join(process)
        self._processes: Final = [process for copies in self.copies.values() for process in copies]
        self._fatal_kinds: Final[dict[str, bool]] = {}
        """Message kind -> whether its senders may crash in this run. It is drawn at first use."""
        self._phases_seen: Final[set[tuple[str, int, int, str]]] = set()
        """The (sender, index, round, kind) that have had their one chance of a restart."""
        self._resetting: Final[set[tuple[str, str]]] = set()
        """The ordered links that have lost a message, by sender and receiver."""
        self._syncing: Final[set[Process]] = set()
        """The processes for which the end of a disk sync is scheduled."""

    # Ordered links

    def _break_link(self, sender: Process, receiver: Process) -> None:
        """Schedule the reset of an ordered link that has lost a message. As with TCP, all later
        messages are lost too until then."""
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
        """Perhaps restart a node right after its first message of some kind in a round."""
        if message.kind not in self._fatal_kinds:
            self._fatal_kinds[message.kind] = self.stream.chance(40 * PERCENT)
        phase = sender.name, message.index, message.round, message.kind
        if self._fatal_kinds[message.kind] and phase not in self._phases_seen:
            self._phases_seen.add(phase)
            if sender.boots < MAX_BOOTS and self.stream.chance(self._moves.restarting):
                # A restart resets ordered links, so the message must arrive first.
                after_us = self.timeout_us // 8 if self.kernel.is_ordered else 0
                self.plan(after_us, self._restart, sender)

    def _crash_point(self, process: Process) -> int | None:
        """Decide whether a process crashes while it handles its next event, as it does once in 128
        events. If so, schedule its restart and return how many actions it completes, else None."""
        if self._moves.restarting and process.boots < MAX_BOOTS and not self.stream.bits(7):
            self.plan(self.timeout_us // 8, self._restart, process)
            return 1 + self.stream.below(4)
        return None

    def _restart(self, process: Process, _nothing: None) -> None:
        """Restart a process. If the run tears writes, a random number of unsynced ones survive."""
        pending = len(process.disk.pending) if self._moves.tears_writes else 0
        self.kernel.restart(process, self.stream.between(0, pending))
        for peer in self._processes:  # a peer may write to disk when its connection is reset
            self._after_step(peer)

    def _after_step(self, process: Process) -> None:
        """If the process has begun to sync a slow disk, schedule the end of that sync."""
        if process.disk.syncs and process not in self._syncing:
            self._syncing.add(process)
            self.plan(2 * self.latency_us(), self._sync, process)

    def _sync(self, process: Process, _nothing: None) -> None:
        self._syncing.discard(process)
        for _ in range(len(process.disk.syncs)):
            self.kernel.sync(process)
        self._after_step(process)
