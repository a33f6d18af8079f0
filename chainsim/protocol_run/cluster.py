"""The nodes of a run of the protocol alone, and what their actions do.

``Kernel`` adds the steps that make them act.
"""

from __future__ import annotations

from typing import Any, Final

from chainsim.external import limits, wire
from chainsim.external.replica import MAX_TIMERS_AT_ONCE, checked_claim
from chainsim.protocol_run import journal as log
from chainsim.protocol_run.judge import Judge
from chainsim.protocol_run.messages import UNLABELLED, Message
from chainsim.protocol_run.node_program import NodeProgram
from chainsim.protocol_run.pipe_program import PipeProgram
from chainsim.protocol_run.process import Process
from chainsim.protocol_run.program import Effects, Program
from chainsim.text.foreign import harmless
from consensus.errors import InvalidClaim
from consensus.external import command_of
from scenarios import schedule_spec as steps
from scenarios.schema import Scenario

Taken = tuple[type[steps.Step], int, Process, Any, int | None]
"""A step's class, time, process, argument and ``crash_after``. A tuple is quick to make."""


class Cluster:
    """The state of one run. Raises ``ChildFailure``."""

    def __init__(self, scenario: Scenario, byzantine: tuple[str, ...]) -> None:
        protocol = scenario.consensus.protocol
        self.scenario: Final = scenario
        self.byzantine: Final = byzantine
        self.judge: Final = Judge(scenario, byzantine)
        self.ids: Final = self.judge.committee.ids
        self.processes: Final[dict[str, Process]] = {}
        for place, name in enumerate((*self.ids, *(id_ + steps.TWIN for id_ in byzantine))):
            id_ = name.removesuffix(steps.TWIN)
            self.processes[name] = Process(name, id_, place, is_byzantine=id_ in byzantine)
        self.honest: Final = [it for it in self.processes.values() if not it.is_byzantine]
        self._is_piped: Final = command_of(protocol) is not None
        self.program: Final[Program] = (
            PipeProgram(protocol) if self._is_piped else NodeProgram(protocol)
        )
        self.is_ordered: Final = self.program.greeting.links == "ordered"
        self.has_mempool: Final = "mempool" in self.program.greeting.features
        self.now_us = 0
        self.events = 0
        """The number of handlers that have run."""
        self.deliveries = 0
        self.taken: Final[list[Taken]] = []
        self.sent: Final[list[Message]] = []
        """All messages so far, lies included."""
        self.started_timers: Final[list[tuple[int, int, Process, str]]] = []
        """The time, serial number, owner and name of new timers, until the caller clears them."""
        self.known: Final[dict[str, dict[Message, None]]] = {id_: {} for id_ in byzantine}
        """The true messages that each Byzantine validator has sent or received, oldest first."""
        self.tokens: Final[set[str]] = set()
        """The valid tokens: the submitted ones, and those of liars."""
        self.log: Final[dict[int, str | None]] = {}
        """The token of the first honest decision at each index."""
        self.first_decisions: Final[list[tuple[Process, int]]] = []
        """The process and the number of the step of each of those decisions."""
        self.journal: list[log.Entry] | None = None
        """Everything that happens, if the caller has put a list here."""
        self._has_invariant: Final = self.program.has_invariant
        self.timers_set = 0
        self._instances = 0

    def _handle(self, process: Process, effects: Effects, crash_after: int | None) -> None:
        """Carry out a handler's effects, and all that follows at once."""
        self.events += 1
        if self._has_invariant:
            self._test_invariant(process)
        if not effects and crash_after is None and not process.disk.syncs:
            return
        disk = process.disk
        actions_left = -1 if crash_after is None else crash_after
        for _ in range(MAX_TIMERS_AT_ONCE):
            for effect in effects:
                if actions_left == 0 or process.instance is None:
                    break
                actions_left -= 1
                if type(effect) is Message:
                    self._send(process, effect)
                else:
                    self._carry_out(process, effect)  # type: ignore[arg-type]
            if actions_left == 0 or process.instance is None:
                break
            if disk.syncs and not disk.is_slow:
                actions_left -= 1
                effects = self._finish_sync(process)
            elif process.loopback:
                message = process.loopback.popleft()
                self._note(process, log.Received(message))
                self.deliveries += 1
                effects = process.instance.receive(self.now_us, message)
                self.events += 1
                if self._has_invariant:
                    self._test_invariant(process)
            else:
                break
        else:
            self._blame(
                process, "livelock", f"had {MAX_TIMERS_AT_ONCE:,} events in no virtual time"
            )
        if crash_after is not None:
            self._note(process, log.Crashed())
            self._crash(process)
        elif not disk.is_slow:
            disk.decided = process.decided  # the ledger syncs its blocks by itself

    def _test_invariant(self, process: Process) -> None:
        if not process.is_byzantine:
            running = [it.instance for it in self.honest if it.instance is not None]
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
        if process.is_byzantine:
            # Its messages to itself travel like any others, so that it can hear its own lie.
            self.known[process.id][message] = None
        elif process.id in message.to:
            process.loopback.append(message)
            message.to = tuple([id_ for id_ in message.to if id_ != process.id])
        if self._is_piped:  # a Node's port has checked its receivers
            for id_ in sorted(set(message.to).difference(self.ids)):
                self._blame(process, "misuse", f'sent to "{id_}", which is not one of its peers')
                return
        for id_ in message.to if process.links else ():
            stream = self.processes[id_].links.get(process.id)
            if stream is not None and id_ in process.links:
                stream.append(message)
        self.sent.append(message)
        if self.journal is not None and not self.judge.has_failed:
            self.journal.append((process, message))

    def _carry_out(self, process: Process, effect: wire.Effect) -> None:
        """Carry out any effect but a send. Comparing types is much faster than ``match``."""
        if self.journal is not None and not self.judge.has_failed:
            self.journal.append((process, effect))
        if type(effect) is wire.SetTimer:
            self.timers_set += 1
            due = process.timers[effect.name] = self.now_us + effect.after_us, self.timers_set
            self.started_timers.append((*due, process, effect.name))
            if len(process.timers) > limits.MAX_TIMERS:
                self._blame(process, "misuse", limits.too_many_timers())
        elif type(effect) is wire.Write or type(effect) is wire.Replace:
            process.disk.unsynced.append(effect)
            process.disk.writes += 1
            if process.disk.writes > limits.MAX_RECORDS:
                self._blame(process, "misuse", f"wrote more than {limits.MAX_RECORDS:,} records")
        elif type(effect) is wire.Sync:
            process.disk.begin_sync(effect.id, process.decided)
        elif type(effect) is wire.Leader:
            self._follow(process, effect)
        elif type(effect) is wire.Cancel:
            process.timers.pop(effect.name, None)
        elif type(effect) is wire.Decide:
            self._decide(process, effect)
        elif type(effect) is wire.Snapshot:
            self._adopt(process, effect.index)
        elif type(effect) is wire.Claim and not process.is_byzantine:
            self._claim(process, effect)
        elif type(effect) is wire.Panic:
            self._blame(process, "panic", f"panicked: {effect.text[:2000]}")

    def _follow(self, process: Process, named: wire.Leader) -> None:
        if named.id is not None and named.id not in self.ids:
            self._blame(process, "misuse", f'named the leader "{named.id}", which is not a peer')
            return
        process.leader = named.id
        process.round = named.term
        if named.id is not None:
            process.term = named.term
        if named.id == process.id:
            self.judge.elected(self.now_us, process.id, named.term)

    def _decide(self, process: Process, decide: wire.Decide) -> None:
        index, token = decide.index, decide.token
        if index > process.decided + 1:
            gap = f"decided index {index}, but its ledger ends at {process.decided}"
            self._blame(process, "misuse", f"{gap}. Decide no-ops too, or report a snapshot")
            return
        process.decided = max(process.decided, index)
        if process.is_byzantine:
            return
        if token is not None and token not in self.tokens:
            what = f'decided the token "{token}", which was never submitted'
            self.judge.invented(self.now_us, process.id, process.term, index, what)
            return
        if index not in self.log:
            self.log[index] = token
            self.first_decisions.append((process, len(self.taken) - 1))
        self.judge.decided(self.now_us, process.id, process.term, decide)

    def _adopt(self, process: Process, index: int) -> None:
        if index <= max(process.decided, len(self.log)):
            process.decided = max(process.decided, index)
            return
        what = (
            f"adopted a snapshot with index {len(self.log) + 1}, which no honest node has decided"
        )
        self.judge.invented(self.now_us, process.id, process.term, len(self.log) + 1, what)
        self._crash(process)

    def _claim(self, process: Process, claim: wire.Claim) -> None:
        try:
            valid = checked_claim(claim, is_measured=not self._is_piped)
        except InvalidClaim as error:
            self._blame(process, "misuse", f'made an invalid claim about "{claim.key}": {error}')
        else:
            self.judge.claimed(self.now_us, process.id, valid)

    def _blame(self, process: Process, kind: str, what: str) -> None:
        """Fail the run for an honest node's error. A Byzantine node only falls silent."""
        if not process.is_byzantine:
            self.program.fail(kind, harmless(what), process.id)
        self._crash(process)

    def _crash(self, process: Process) -> None:
        if process.instance is not None:
            if self.journal is not None:
                process.last_state = process.instance.state()
            process.instance.stop(self.now_us)
            process.instance = None
            process.timers.clear()
            process.loopback.clear()
            process.links.clear()

    def _finish_sync(self, process: Process) -> Effects:
        assert process.instance is not None
        if self._is_piped:  # a Node has no handler for this event
            self.events += 1
        id_ = process.disk.finish_sync()
        if self.journal is not None:
            self.journal.append((process, log.Synced(id_)))
        return process.instance.synced(self.now_us, id_)

    def _note(self, process: Process, event: log.Event) -> None:
        if self.journal is not None:
            self.journal.append((process, event))
