"""The *kernel* runs a user's consensus protocol alone, without a ledger or clients, one *step*
(such as a delivery, a time-out or a restart) at a time.

The kernel chooses nothing. Its caller, such as a search for failures or the replay of a saved list
of steps, calls one method for each step. The method returns False if that step is impossible now.
So a search can only find failures that could really happen, and its steps replay exactly.

A step includes its immediate consequences: the syncs of a disk that isn't slow, and an honest
node's messages to itself. That keeps lists of steps short. With ``crash_after``, the node crashes
after that many of its actions (sends, writes), so a crash can still fall between any two.

A timer never expires early. It may expire late, as after a pause.

A *token* is a string that stands for a batch of requests. A *process* is one copy of a validator; a
Byzantine validator may have a second one, its *twin*. A *lie* is a forged message. The state is in
the base class: ``taken`` lists the steps for a replay, ``journal`` (if kept) lists their details
for a report, ``judge`` runs the checks, and ``is_spent`` says that the run has used up its budget.
"""

from collections import deque
from functools import lru_cache
from hashlib import sha256

from chainsim.users_protocols.external import wire
from chainsim.users_protocols.protocol_run import journal as log
from chainsim.users_protocols.protocol_run.cluster import Cluster
from chainsim.users_protocols.protocol_run.disk import Disk
from chainsim.users_protocols.protocol_run.messages import Message
from chainsim.users_protocols.protocol_run.process import Process
from consensus.encoding import digest_of
from scenarios.tables import schedule_spec as steps


@lru_cache(maxsize=1024)
def token_text(number: int) -> str:
    """Return the text of the token ``number``: 16 hexadecimal digits."""
    return sha256(b"token %d" % number).hexdigest()[:16]


class Kernel(Cluster):
    """Takes the steps of one run. Use it inside ``with kernel.program.running(…)``. An error of
    the protocol raises ``ChildFailure``."""

    def start(self) -> None:
        """Boot every validator, but no twin."""
        for id_ in self.ids:
            self._boot(self.processes[id_], None)

    # Steps. Each appends (type, time, process, argument, crash_after) to ``taken``.

    def deliver(self, process: Process, message: Message, crash_after: int | None = None) -> bool:
        """Deliver a message. On an ordered link, the earlier messages of that link arrive first."""
        if process.instance is None or process.id not in message.to:
            return False
        stream = None
        if process.is_byzantine:
            if not message.is_lie:
                self.known[process.id][message] = None  # the attacker can use it for forgeries
        elif self.is_ordered and message.id not in self.byzantine:  # ``id`` is the sender's
            stream = process.links.get(message.id)
            if stream is None or message not in stream:
                return False
        self.taken.append((steps.Deliver, self.now_us, process, message, crash_after))
        while stream is not None and (earlier := stream.popleft()) is not message:
            self._receive(process, earlier, None)
            if process.halted or self.judge.has_failed or self.is_spent:
                return True
        self._receive(process, message, crash_after)
        return True

    def fire(self, process: Process, name: str, crash_after: int | None = None) -> bool:
        """Let the timer ``name`` expire, after all the process's timers that are due earlier."""
        timers = process.timers
        if name not in timers:
            return False
        self.taken.append((steps.Timer, self.now_us, process, name, crash_after))
        due = timers[name]
        is_alone = True  # no other timer has expired in this step
        # An earlier timer may cancel or postpone this one, which then doesn't expire.
        while timers.get(name) == due:
            first, due_us = process.take_first_timer()
            self.now_us = max(self.now_us, due_us)
            process.count_own_event(self.now_us)
            assert process.instance is not None
            if self.journal is not None:
                self.journal.append((process, log.Expired(first, is_alone and first == name)))
            is_alone = False
            effects = process.instance.timer(self.now_us, first)
            self._handle(process, effects, crash_after if first == name else None)
            if self.judge.has_failed or self.is_spent:
                break
        return True

    def submit(self, process: Process, number: int, crash_after: int | None = None) -> bool:
        """Offer a token. It can be offered again only to a protocol with a mempool, and only
        while it is undecided."""
        token = token_text(number)
        is_repeatable = self.has_mempool and token not in self.log.values()
        if process.instance is None or (token in self.tokens and not is_repeatable):
            return False
        self.taken.append((steps.Submit, self.now_us, process, number, crash_after))
        self.tokens.add(token)
        self._note(process, log.Offered(token))
        self._handle(process, process.instance.submit(self.now_us, token), crash_after)
        return True

    def restart(
        self, process: Process, torn: int = 0, amnesia: bool = False, crash_after: int | None = None
    ) -> bool:
        """Crash a process if it runs, and boot it. ``torn`` is the number of unsynced writes that
        survive. ``amnesia`` erases the whole disk, which only a Byzantine node may suffer."""
        if amnesia and not process.is_byzantine:
            return False
        self.taken.append((steps.Reboot, self.now_us, process, (torn, amnesia), crash_after))
        self._crash(process)
        is_first = not process.boots
        if amnesia:
            process.disk = Disk()
        lost = process.disk.recover(torn)
        lost_decisions = process.decided - process.disk.decided
        restarted = log.Restarted(lost, lost_decisions, amnesia, process.last_state, {})
        if not is_first:
            self._note(process, restarted)
        self._boot(process, crash_after)
        if self.journal is not None and process.instance is not None:
            restarted.after.update(process.instance.state())
        return True

    def slow_down(self, process: Process) -> bool:
        """Make a disk slow: from now on, each of its syncs needs a step ``sync``."""
        self.taken.append((steps.SlowDisk, self.now_us, process, None, None))
        process.disk.is_slow = True
        return True

    def sync(self, process: Process, crash_after: int | None = None) -> bool:
        """Finish the oldest running sync of a process's disk."""
        if process.instance is None or not process.disk.syncs:
            return False
        self.taken.append((steps.Sync, self.now_us, process, None, crash_after))
        self._handle(process, self._finish_sync(process), crash_after)
        return True

    def reset(self, process: Process, peer: Process) -> bool:
        """Break and reopen an ordered link, which loses the messages in it."""
        if peer.id not in process.links or process.id not in peer.links:
            return False
        if process.instance is None or peer.instance is None:
            return False
        self.taken.append((steps.Reset, self.now_us, process, peer, None))
        self._note(process, log.LinkReset(peer.id))
        self._disconnect(process, peer)
        self._connect(process, peer)
        return True

    # Events

    def _receive(self, process: Process, message: Message, crash_after: int | None) -> None:
        assert process.instance is not None
        if self.journal is not None:
            self.journal.append((process, log.Received(message)))
        self.deliveries += 1
        message.in_flight -= 1
        self._handle(process, process.instance.receive(self.now_us, message), crash_after)

    def _boot(self, process: Process, crash_after: int | None) -> None:
        peers = [self.processes[id_] for id_ in self.ids if id_ != process.id]
        if self.is_ordered:
            for peer in peers:
                self._disconnect(process, peer)
        process.boots += 1
        self._instances += 1
        process.instance = self.program.new_instance()
        seed = digest_of("instance", str(self.scenario.seed), process.name, process.boots)
        boot = wire.Boot(
            instance=self._instances,
            now_us=self.now_us,
            id=process.id,
            peers=self.ids,
            seed=int.from_bytes(seed[:4], "big"),
            timeout_us=self.scenario.consensus.view_change_timeout,
            decided=process.disk.decided,
            disk=tuple(process.disk.records),
        )
        self._note(process, log.Booted(boot))
        process.begin(boot, self.program.greeting, process.instance.refuse_sends)
        self._handle(process, process.instance.boot(boot), crash_after)
        if self.is_ordered:
            for peer in peers:
                self._connect(process, peer)

    def _disconnect(self, process: Process, other: Process) -> None:
        ends = [(process, other), (other, process)]
        # Both ends close before either hears of it, so that neither sends into the old connection.
        closed = [(end, peer) for end, peer in ends if end.links.pop(peer.id, None) is not None]
        for end, peer in closed:
            self._report_link(end, peer.id, up=False)

    def _connect(self, booted: Process, peer: Process) -> None:
        if booted.is_byzantine or peer.is_byzantine:
            # An attacker keeps its connections open, and sends over them in any order.
            self._report_link(booted, peer.id, up=True)
        elif booted.instance is not None and peer.instance is not None:
            booted.links[peer.id] = deque()
            peer.links[booted.id] = deque()
            self._report_link(booted, peer.id, up=True)
            self._report_link(peer, booted.id, up=True)

    def _report_link(self, process: Process, peer: str, *, up: bool) -> None:
        if process.instance is not None:
            self._note(process, log.LinkChanged(peer, up))
            self._handle(process, process.instance.link(self.now_us, peer, up), None)
