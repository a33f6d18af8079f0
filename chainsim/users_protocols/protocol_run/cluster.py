"""Holds the nodes of a lightweight run of a user's consensus protocol, and applies their effects.

Such a run has no ledger and no clients. The subclass ``Kernel`` drives it one *step* at a time,
such as a delivery or a time-out. Each step calls a node's handler, which returns *effects*: send a
message, set a timer, write to disk, or report something to the ``Judge``, which checks safety.

A *token* is a string that stands for a batch of requests. A *claim* is a fact that a node reports,
such as its vote. A *lie* is a forged message, a *twin* is a second copy of a Byzantine validator,
and a *trial* tries events on a copy of a node.
"""

from collections.abc import Container, Iterator
from functools import partial
from heapq import heappush
from typing import Any, Final

from chainsim.users_protocols.external import limits, wire
from chainsim.users_protocols.external.rules import SharedRun
from chainsim.users_protocols.protocol_run import journal as log
from chainsim.users_protocols.protocol_run.judge import Judge
from chainsim.users_protocols.protocol_run.messages import UNLABELLED, Message
from chainsim.users_protocols.protocol_run.process import Process
from chainsim.users_protocols.protocol_run.programs.node_program import NodeProgram
from chainsim.users_protocols.protocol_run.programs.pipe_program import PipeProgram
from chainsim.users_protocols.protocol_run.programs.program import Effects, Program
from consensus.declaring.external import command_of
from consensus.types import TWIN
from scenarios.derived_facts import protocol_declaration
from scenarios.schema import Scenario
from scenarios.tables import schedule_spec as steps

MAX_EVENTS: Final = 200_000
MAX_ACTIONS: Final = 3 * limits.MAX_RECORDS
MAX_KEPT_BYTES: Final = 2 * limits.MAX_TOTAL_BYTES
"""A run ends after so many events, effects (actions), or bytes of messages and claims. This stops a
protocol that loops for ever without exceeding the limits of any single node."""
ACTIONS_PER_EVENT: Final = 20
BYTES_PER_EVENT: Final = 20_000
"""The actions, and the bytes, that count as one event in ``work``. Usual handlers stay far
below."""

Taken = tuple[type[steps.Step], int, Process, Any, int | None]
"""A recorded step: (class, time, process, argument, ``crash_after``). It is a tuple for speed."""


class Cluster:
    """The state of one run. Raises ``ChildFailure`` if the protocol's program fails."""

    def __init__(self, scenario: Scenario, byzantine: tuple[str, ...]) -> None:
        protocol = scenario.consensus.protocol
        self.scenario: Final = scenario
        self.byzantine: Final = byzantine
        self.judge: Final = Judge(scenario, byzantine)
        self.ids: Final = self.judge.committee.ids
        self.is_piped: Final = command_of(protocol) is not None
        """Whether the protocol is an external command rather than a ``Node`` class."""
        self.program: Final[Program] = (
            PipeProgram(protocol) if self.is_piped else NodeProgram(protocol)
        )
        self.is_ordered: Final = self.program.greeting.links == "ordered"
        self.has_mempool: Final = "mempool" in self.program.greeting.features
        self.now_us = 0
        self.events = 0
        """The number of handlers that have run."""
        self.deliveries = 0
        self.trial_events = 0
        """The cost of all trials, in events. It has no effect on the run."""
        self.actions = 0
        """The number of effects of all handlers, plus one for each receiver of a message."""
        self.kept_bytes = 0
        """The size of all messages and claims so far, which the run keeps to its end."""
        self.written_bytes = 0
        """The size of all records so far, replaced ones included."""
        self.is_spent = False
        """Whether the run has exceeded a limit, and must end."""
        self.taken: Final[list[Taken]] = []
        self.sent: Final[list[Message]] = []
        """All messages so far, lies included."""
        self.started_timers: Final[list[tuple[int, int, Process, str]]] = []
        """The time, serial number, owner and name of new timers, until the caller clears them."""
        self.known: Final[dict[str, dict[Message, None]]] = {id_: {} for id_ in byzantine}
        """The genuine messages that each Byzantine validator has sent or received, oldest first."""
        self.tokens: Final[set[str]] = set()
        """The valid tokens: the submitted ones, and those that Byzantine validators made up."""
        self.log: Final[dict[int, str | None]] = {}
        """The token of the first honest decision at each index."""
        self.first_decisions: Final[list[tuple[Process, int]]] = []
        """The process and the number of the step of each of those decisions."""
        self.journal: list[log.Entry] | None = None
        """A log of all that happens. It is kept only if the caller sets this to a list."""
        self._has_invariant: Final = self.program.has_invariant
        self.timers_set = 0
        self._instances = 0
        # Bound methods of the cluster would keep each finished run alive in a cycle.
        digest_of = partial(_digest_of, self.tokens)
        self.shared: Final = SharedRun(
            self.ids, self.log, digest_of, partial(_in_flight_sizes, self.sent), self.program.fail
        )
        self.processes: Final[dict[str, Process]] = {}
        for place, name in enumerate((*self.ids, *(id_ + TWIN for id_ in byzantine))):
            id_ = name.removesuffix(TWIN)
            self.processes[name] = Process(
                self.shared, name, id_, place, is_byzantine=id_ in byzantine
            )
        self.honest: Final = [
            process for process in self.processes.values() if not process.is_byzantine
        ]

    @property
    def work(self) -> int:
        """The run's cost in events. Unusually many actions or bytes count as more events."""
        size_bytes = self.kept_bytes + self.written_bytes
        return max(self.events, self.actions // ACTIONS_PER_EVENT, size_bytes // BYTES_PER_EVENT)

    @property
    def seems_diskless(self) -> bool:
        """Whether an honest node has restarted, and no node has written to its declared disk."""
        has_restarted = any(process.boots > 1 for process in self.honest)
        return (
            has_restarted
            and not self.written_bytes
            and protocol_declaration(self.scenario).has_disk
        )

    def drop_records(self) -> None:
        """Free the disks' memory after an error. The traceback keeps this run alive while it is
        repeated, and its disks may be huge."""
        for process in self.processes.values():
            process.disk.records.clear()

    def _handle(self, process: Process, effects: Effects, crash_after: int | None) -> None:
        """Carry out a handler's effects, then any instant disk syncs and messages to itself.
        With ``crash_after``, crash the process after that many effects."""
        self.events += 1
        if self._has_invariant:
            self._test_invariant(process, effects)
        if not effects and crash_after is None and not process.disk.syncs:
            return
        disk = process.disk
        actions_left = -1 if crash_after is None else crash_after  # -1 never counts down to 0
        while True:
            self.actions += len(effects)
            for effect in effects:
                if actions_left == 0 or process.halted:
                    break
                actions_left -= 1
                if type(effect) is Message:
                    self._send(process, effect)
                else:
                    self._carry_out(process, effect)  # type: ignore[arg-type]
            if (
                self.events > MAX_EVENTS
                or self.actions > MAX_ACTIONS
                or self.kept_bytes > MAX_KEPT_BYTES
            ):
                self.is_spent = True
            if actions_left == 0 or process.halted:
                break
            if disk.syncs and not disk.is_slow:
                actions_left -= 1
                effects = self._finish_sync(process)
            elif process.loopback and not self.is_spent:
                effects = self._loop_back(process)
            else:
                break
        if crash_after is not None:
            self._note(process, log.Crashed())
            self._crash(process)
            return
        if process.halted:
            self._crash(process)
        if not disk.is_slow:
            disk.decided = process.decided  # the ledger syncs its blocks by itself

    def _loop_back(self, process: Process) -> Effects:
        """Give an honest node the oldest of its messages to itself."""
        assert process.instance is not None
        message = process.loopback.popleft()
        self._note(process, log.Received(message))
        message.in_flight -= 1
        self.deliveries += 1
        process.count_own_event(self.now_us)
        effects = process.instance.receive(self.now_us, message)
        self.events += 1
        if self._has_invariant:
            self._test_invariant(process, effects)
        return effects

    def _test_invariant(self, process: Process, effects: Effects) -> None:
        # A handler that has raised leaves any state behind, and its exception is the failure.
        has_raised = bool(effects) and type(effects[-1]) is wire.Panic
        if not (process.is_byzantine or has_raised):
            running = [peer.instance for peer in self.honest if peer.instance is not None]
            self.judge.tested_invariant(self.now_us, process.id, self.program.violation(running))

    def _send(self, process: Process, message: Message) -> None:
        message.sender = process.name
        message.id = process.id
        message.at_us = self.now_us
        message.step = len(self.taken) - 1
        if message.round == UNLABELLED:
            message.round = process.round
        elif message.round > process.round or message.index > process.index:
            process.round = message.round
            process.index = message.index
        copies = message.in_flight = len(message.to)
        if process.is_byzantine:
            # Its messages to itself travel like any others, so that it can hear its own lie.
            self.known[process.id][message] = None
        elif process.id in message.to:
            process.loopback.append(message)
            message.to = tuple([id_ for id_ in message.to if id_ != process.id])
        # A ``Node`` class has checked the receivers already; an external command has not.
        if self.is_piped and not all(map(process.may_send_to, message.to)):
            return
        # With ordered links, also append the message to the stream of each open connection.
        if process.links:
            for id_ in message.to:
                stream = self.processes[id_].links.get(process.id)
                if stream is not None and id_ in process.links:
                    stream.append(message)
        self.sent.append(message)
        if self.journal is not None and not self.judge.has_failed:
            self.journal.append((process, message))
        size_bytes = len(message.payload)
        self.actions += copies
        self.kept_bytes += size_bytes
        process.count_sends(copies, copies * size_bytes)

    def _carry_out(self, process: Process, effect: wire.Effect) -> None:
        """Carry out any effect but a send. Comparing types is much faster than ``match``."""
        if self.journal is not None and not self.judge.has_failed:
            self.journal.append((process, effect))
        if self.is_piped:
            process.count(effect)
        if type(effect) is wire.SetTimer:
            self.timers_set += 1
            due = process.timers[effect.name] = self.now_us + effect.after_us, self.timers_set
            heappush(process.expiries, (due, effect.name))
            self.started_timers.append((*due, process, effect.name))
        elif type(effect) is wire.Write or type(effect) is wire.Replace:
            process.disk.unsynced.append(effect)
            process.disk.writes += 1
            records = (effect.data,) if isinstance(effect, wire.Write) else effect.records
            for record in records:
                self.written_bytes += len(record)
            # This limit exceeds that of all disks, so a full disk is reported first, with its node.
            if self.written_bytes > (len(self.processes) + 1) * limits.MAX_TOTAL_BYTES:
                self.is_spent = True
        elif type(effect) is wire.Sync:
            process.disk.begin_sync(effect.id, process.decided)
        elif type(effect) is wire.Cancel:
            process.timers.pop(effect.name, None)
        else:
            self._report(process, effect)

    def _report(self, process: Process, effect: wire.Effect) -> None:
        """Handle a node's report, such as a decision, and pass an honest node's facts to the
        judge."""
        logged = len(self.log)
        facts = process.report(effect)
        if type(effect) is wire.Leader:
            process.round = effect.term
        elif type(effect) is wire.Claim:
            self.kept_bytes += len(effect.value)
        if process.is_byzantine:
            return
        if len(self.log) > logged:
            self.first_decisions.append((process, len(self.taken) - 1))
        if type(effect) is wire.Decide and (effect.token is None or effect.token in self.tokens):
            decision = self.now_us, process.id, effect.index, effect.token, effect.digest
            self.judge.decisions.append(decision)
        for fact in facts:
            self.judge.take(self.now_us, process.id, fact)

    def _crash(self, process: Process) -> None:
        if process.instance is not None:
            if self.journal is not None:
                process.last_state = process.instance.state()
            process.instance.stop(self.now_us)
            process.instance = None
            process.timers.clear()
            process.expiries.clear()
            process.loopback.clear()
            process.links.clear()

    def _finish_sync(self, process: Process) -> Effects:
        assert process.instance is not None
        if self.is_piped:  # a Node has no handler for this event
            self.events += 1
            process.count_own_event(self.now_us)
        id_ = process.disk.finish_sync()
        if self.journal is not None:
            self.journal.append((process, log.SyncDone(id_)))
        return process.instance.synced(self.now_us, id_)

    def _note(self, process: Process, event: log.Event) -> None:
        if self.journal is not None:
            self.journal.append((process, event))


def _digest_of(tokens: Container[str], token: str) -> bytes | None:
    """Return the stand-in for a batch's digest: the token's own bytes. None for an invalid
    token."""
    return bytes.fromhex(token) if token in tokens else None


def _in_flight_sizes(sent: list[Message]) -> Iterator[tuple[str, int]]:
    """Yield (sender, size) for each copy of a message that has not been delivered yet."""
    for message in sent:
        for _ in range(message.in_flight):
            yield message.id, len(message.payload)
