"""A hostile network that tries to make any consensus protocol fork, using random faults. The run is
called *blind*, because the faults know nothing about the protocol.

The *kernel* runs the protocol's nodes (*processes*) without a ledger, and checks their decisions.
Sets of processes are bit masks. ``Moves`` has the kinds of fault that were drawn for this run. Most
act on a *phase*: all messages of one kind for one log position (*index*) in one round. Messages are
lost only for a few rounds, called the *storm*, so that the nodes can decide afterwards.

- **Partitions** and **twins** (two copies of a Byzantine node) change with the round (after Twins;
  Bano et al., OPODIS 2021).
- **Damage**: a phase reaches only some nodes. The others get it late or never.
- **Hiding**: a phase reaches one node, whose own messages are then lost for a while. It returns
  with a lock or a log entry that the others don't know of.
- **A secret decision**: once a node (the *keeper*) decides, it is cut off, and no other node gets
  the phase that made it decide. Every fork needs a decision that the others don't learn of, and
  chance alone seldom produces one.
- **Quiet**: periodic polls and resends are dropped until the run is stuck. They are half of most
  protocols' messages, and would undo the other faults.
- **Restarts** happen right after a node sends certain kinds of message, in case it has promised
  something that is not on its disk yet (``machines.py``).
- **Lies**, which are forged messages, are in ``forger.py``.
"""

from heapq import heapify
from typing import Final

from chainsim.explore.protocol.absences import Absences
from chainsim.explore.protocol.forger import Liar
from chainsim.explore.protocol.machines import FaultyMachines
from chainsim.explore.protocol.moves import PERCENT, Moves
from chainsim.explore.protocol.rounds import Fate, Rounds, mask_of
from chainsim.users_protocols.protocol_run.kernel import Kernel
from chainsim.users_protocols.protocol_run.messages import Message
from chainsim.users_protocols.protocol_run.process import Process
from scenarios.support.rng import Stream

EVENTS: Final = 25
"""The number of events in which a run must decide, for each pair of validators."""
ROUND_EVENTS: Final = 4
"""The number of events that each round of the storm adds to ``EVENTS``."""
HIDDEN_TIMEOUTS: Final = 3
"""The delay of a hidden node's messages in time-outs, unless they are lost."""


class Adversary(FaultyMachines):
    """Decides the fate of every message in one blind run, and ends the run after the decision."""

    def __init__(
        self, kernel: Kernel, moves: Moves, allowed: frozenset[str], stream: Stream
    ) -> None:
        super().__init__(kernel, moves, stream)
        self._allowed: Final = allowed
        self._events: Final = (EVENTS + ROUND_EVENTS * moves.stormy) * len(kernel.ids) ** 2
        """The maximum number of events until the secret decision, and again after it."""
        self.max_events = self._events
        quorum = kernel.judge.committee.quorum
        self._rounds: Final = Rounds(
            moves, [*self.copies.values()], quorum, self.timeout_us, stream
        )
        self._liar: Final = Liar(kernel, moves, stream) if kernel.byzantine else None
        spare = len(kernel.ids) - quorum
        lagging = stream.sample(kernel.honest, spare) if moves.lags else ()
        self._absent: Final = Absences(spare, mask_of(lagging))
        self._index = moves.index
        # If set, the storm is postponed until the nodes have decided the preceding index.
        self._awaits_storm = moves.starts_late
        self._usual_unit_us: Final = self.unit_us
        self._position = 0, 0
        """The highest index and round in an honest node's message."""
        self._phases: Final[set[tuple[int, int, str]]] = set()
        """The phases in which honest nodes have sent."""
        self._progress_us = 0
        self._quiet_from_us = 0
        self._holders: Final[dict[tuple[int, int, str], int]] = {}
        """The one process that each hidden phase reaches."""
        self._last_arrivals: Final[dict[tuple[Process, Process], int]] = {}
        self._keeper: Process | None = None
        """The node that has made the secret decision."""

    # Messages

    def route(self, message: Message) -> None:
        """Decide for each receiver whether a message arrives on time, late or never."""
        if message.is_lie:
            return  # `_schedule_forgery` has already scheduled its delivery
        sender = self.kernel.processes[message.sender]
        if not sender.is_byzantine:
            self._track_progress(message)
        if self._moves.slowness > 1:
            slowness = self._moves.slowness if self._rounds.stormy > 0 else 1
            self.unit_us = self._usual_unit_us * slowness

        fate = self._rounds.fate(message)
        audience = self._rounds.audience(message)
        if fate.hidden_phases and not sender.bit & self._absent.unheard:
            audience &= self._holder(message, sender, fate)
        elif fate.senders & sender.bit:
            audience &= fate.reach
        allowed = self._absent.allowed_receivers(message, sender)
        on_time = audience & allowed | sender.bit
        late_us, late = fate.late_us, allowed & ~on_time
        # The messages of a hidden sender may be delayed until it returns, instead of being lost.
        if self._moves.delaying and sender in self._absent.hidden:
            late_us, late = HIDDEN_TIMEOUTS * self.timeout_us, ~on_time

        # Lies go ahead of the true message, and may replace it.
        if self._liar is not None and sender.is_byzantine:
            lies, withholds = self._liar.before(sender, message, self._keeper is not None)
            for lie, receivers in lies:
                self._schedule_forgery(lie, receivers & (allowed | sender.bit))
                if withholds:
                    on_time &= ~receivers
                    late &= ~receivers

        for id_ in message.to:
            for receiver in self.copies[id_]:
                if self.kernel.is_ordered:
                    delay_us = self.latency_us() if receiver.bit & on_time else late_us
                    self._send_in_order(sender, receiver, message, delay_us)
                elif receiver.bit & on_time:
                    self.send(receiver, message)
                    if fate.repeats:
                        self.plan(late_us, self._deliver_late, receiver, message)
                elif late_us and receiver.bit & late:
                    self.plan(late_us, self._deliver_late, receiver, message)
        if self._moves.restarting:
            self._consider_restart(sender, message)

    def _send_in_order(
        self, sender: Process, receiver: Process, message: Message, delay_us: int
    ) -> None:
        """Schedule a message on a link that keeps order, where a late message holds up later ones.
        A ``delay_us`` of 0 means that the message is lost, which breaks the link."""
        if not delay_us:
            self._break_link(sender, receiver)
            return
        now_us = self.kernel.now_us
        at_us = max(now_us + delay_us, self._last_arrivals.get((sender, receiver), 0))
        self._last_arrivals[sender, receiver] = at_us
        is_late = delay_us > self.timeout_us // 2
        self.plan(
            at_us - now_us, self._deliver_late if is_late else self.deliver, receiver, message
        )

    def _schedule_forgery(self, lie: Message, receivers: int) -> None:
        """Schedule a forged message without delay. It thus overtakes the true message, and all
        receivers get several forgeries in the same order."""
        for process in self._processes:
            if process.bit & receivers:
                self.plan(0, self.deliver, process, lie)

    def deliver(self, process: Process, message: Message) -> None:
        if self._resetting and (message.id, process.id) in self._resetting:
            return  # this ordered link has lost an earlier message, so later ones can't arrive
        crash_after = self._crash_point(process) if self._moves.restarting else None
        self.kernel.deliver(process, message, crash_after)
        if process.disk.syncs:
            self._after_step(process)

    def _deliver_late(self, process: Process, message: Message) -> None:
        sender = self.kernel.processes[message.sender]
        if process.bit & self._absent.allowed_receivers(message, sender):
            self.deliver(process, message)
        elif self.kernel.is_ordered:
            self._break_link(sender, process)

    def fire(self, process: Process, name: str) -> None:
        """Fire a node's timer. In a quiet run, drop the polls and resends that it triggers."""
        kernel = self.kernel
        before = process.round, process.disk.writes
        kernel.fire(process, name, self._crash_point(process))
        self._after_step(process)
        if kernel.now_us - self._progress_us > self._moves.patience * self.timeout_us:
            self._unblock()
        # A timer that starts itself again and changes nothing only polls or resends.
        is_routine = name in process.timers and before == (process.round, process.disk.writes)
        if is_routine and self._moves.is_quiet and kernel.now_us >= self._quiet_from_us:
            self.forget_messages()

    def _unblock(self) -> None:
        """The run is stuck, so draw all choices again, and let polls through for a time-out."""
        self._progress_us = self.kernel.now_us
        self._quiet_from_us = self.kernel.now_us + self.timeout_us
        if self._keeper is None and self._rounds.stormy <= 0:
            self._absent.cut_off = 0  # the others can't do without the nodes that lag
        self._rounds.stormy -= self._moves.patience
        self._rounds.redraw()
        self._holders.clear()
        self._absent.release(keep=0)

    def _track_progress(self, message: Message) -> None:
        """If ``message`` begins a new phase, release the hidden processes whose time is up. If it
        also begins a new round, the storm has one round less to go."""
        phase = message.index, message.round, message.kind
        if phase in self._phases:
            return
        self._phases.add(phase)
        self._absent.phases += 1
        if self._absent.hidden:
            self._absent.release(keep=self._absent.spare)
        index, round_ = self._position
        if message.round > round_ or message.index > index:
            self._position = max(index, message.index), message.round
            self._progress_us = self.kernel.now_us
        if message.round > round_ and len(self._phases) > 1:  # rounds may count from 1
            self._rounds.stormy -= 1

    # Hidden nodes and the secret decision

    def _holder(self, message: Message, sender: Process, fate: Fate) -> int:
        """Returns the bit of the one process that a hidden phase reaches. That process is chosen
        and hidden when the phase's first message is sent."""
        phase = message.index, message.round, message.kind
        if phase not in self._holders:
            receivers = [copy for id_ in message.to for copy in self.copies[id_]]
            holder = sender
            if receivers and not fate.hides_sender:
                holder = self.stream.pick(receivers)
            self._holders[phase] = holder.bit
            self._absent.hide(holder, fate.hidden_phases, is_deaf=holder is sender and fate.deafens)
        return self._holders[phase]

    def on_decision(self, process: Process, cause: object) -> None:
        """Start a postponed storm, make the decision a secret, or end the run."""
        self._progress_us = self.kernel.now_us
        if process.is_byzantine:
            return
        if self._awaits_storm and process.decided >= self._index - 1:
            self._awaits_storm = False
            self._index = process.decided + 1
            self._set_storm(self._moves.stormy)
        if process.decided < self._index:
            return
        if self._keeper is not None:
            self.is_over = process is not self._keeper and process.decided >= self._keeper.decided
        elif self._moves.keeps_secret and self._absent.spare:
            self._hide_decision(process, cause)
        else:
            self.is_over = all(node.decided >= self._index for node in self.kernel.honest)

    def _hide_decision(self, keeper: Process, cause: object) -> None:
        """Cut off the node that has just decided, and stop the phase that made it decide."""
        stream = self.stream
        self._keeper = keeper
        self._absent.cut_off = keeper.bit
        self._rounds.needs_twins = True
        self._absent.release(keep=self._absent.spare - 1)
        if isinstance(cause, Message):
            self._absent.secret_phase = cause.index, cause.round, cause.kind
        self._drop_revealing_messages()

        # Erase the state of a Byzantine node that knows the decision, or it would give it away.
        # Erase that of others at random, so that they vote against their earlier promises.
        for process in self._processes:
            if process.is_byzantine and (process.decided >= self._index or stream.bits(1)):
                self.plan(0, self._wipe, process)
        if "restart" in self._allowed and stream.chance(25 * PERCENT):
            for process in self._processes:
                if process is not keeper and stream.chance(70 * PERCENT):
                    self.plan(0, self._restart, process)
        # The others must still reach a decision of their own, so any further storm is short.
        self._set_storm(stream.pick((0, 0, 0, 0, 1, 2)))
        if self._liar is not None:
            self._liar.renew()

    def _set_storm(self, rounds: int) -> None:
        self.max_events = self.kernel.events + self._events
        self._rounds.stormy = rounds
        self._rounds.redraw()
        self._holders.clear()

    def _drop_revealing_messages(self) -> None:
        """Drop the messages in flight that would reveal the secret decision."""
        kept, lost = [], []
        for planned in self.queue:
            *_, receiver, message = planned
            if isinstance(message, Message):
                sender = self.kernel.processes[message.sender]
                if not receiver.bit & self._absent.allowed_receivers(message, sender):
                    lost.append((sender, receiver))
                    continue
            kept.append(planned)
        self.queue[:] = kept
        heapify(self.queue)
        if self.kernel.is_ordered:
            for sender, receiver in lost:
                self._break_link(sender, receiver)

    def _wipe(self, process: Process, _nothing: None) -> None:
        self.kernel.restart(process, amnesia=True)
