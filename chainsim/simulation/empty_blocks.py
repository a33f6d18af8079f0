"""Speeds up an idle QBFT network by deciding its empty blocks without simulating their votes.

With the defaults of Besu, a QBFT client, an idle chain grows every second, and each block costs
hundreds of messages that change nothing but counters. So once per block, this module *looks*
whether the network is *calm*: no fault can act, and all validators only wait for the next empty
block. It first measures a *sample* of such blocks, all decided early in round 0. Each further block
then takes a single event: a quorum signs it, and every validator executes and stores it. The block
has its usual time and proposer, and all checks of the chain see it.

    watching ── a sample of calm blocks ──> sampled ── between two rounds ──> running
       ^                                     │   ^                               │
       └── a fault or the committee changes ─┘   └───── another event is due ────┘

While it runs, the validators' timers are out of the event queue. A block is decided only once its
round would surely be over. If any other event comes before that, the timers return and the round
is simulated. So it makes no difference whether a fault or transaction was planned from the start,
or is added during the run.

A replica allows this with its optional attribute ``empty_rounds``, a
``consensus.idle.EmptyRounds``. Only QBFT has it, and a subclass doesn't inherit it, because its
overrides must see the votes (``Validator.fast_path``). The check ``true-votes`` says how many
blocks were decided in this way. Compared with ``skip_idle = false``:

- Proposers and rounds are equal, unless a later round would have taken over twice as long as any of
  the sample.
- Each block follows its parent after the sample's median gap. So block times, heights and finality
  are exact if the gaps don't vary, as with Besu's defaults on equal machines. Otherwise block times
  drift slightly, which can also alter a later recovery.
- Message counts, bytes, busy times and ``costs`` are extrapolated in whole multiples of the sample.
  So up to nine blocks are missing from them.
- The trace has no votes, timers or fsyncs. Validators execute the block together, at twice the
  sample's longest round.
"""

from heapq import heapify
from typing import Any, Final, NamedTuple

from chainsim.simulation import status
from chainsim.simulation.cluster import Cluster
from chainsim.simulation.empty_sample import Sample, Sampler
from chainsim.simulation.faults.scheduler import FaultScheduler
from chainsim.simulation.host import SimHost
from chainsim.simulation.repetition import Repetition
from chainsim.simulation.scheduler import EMPTY_BLOCK, INSTANCE_SHIFT, KERNEL, TIMER, is_activity
from chainsim.trace.records import Agreed, Executed, Skipped
from consensus import effects as do
from consensus.events import Receive
from consensus.idle import EmptyRounds
from consensus.messages import Message
from nodes.validator import Validator

PHASES: Final = 7
"""The number of moments in the second half of a block period at which a look may happen. If a
periodic STATUS message is in flight at one of them, the next look tries another."""
CHUNK: Final = 512
"""The number of events between two progress reports, given that one event may be a whole block."""


class Member(NamedTuple):
    """A validator whose empty blocks are decided for it."""

    host: SimHost
    node: Validator
    rounds: EmptyRounds
    due_us: dict[do.TimerKey, int]
    """The expiry times of its timers, which are out of the event queue."""


class EmptyBlocks:
    """Watches for a calm chain of empty blocks, and continues it until something else happens."""

    def __init__(self, world: Cluster, faults: FaultScheduler) -> None:
        self._world: Final = world
        self._faults: Final = faults
        self._repetition: Final = Repetition(world, faults)
        self.looks = 0
        """The number of looks so far; these events are not part of the simulated system."""
        self.busy_until_us = -1
        """The time at which the next block is decided, unless another event comes first."""
        self._sampler: Final = Sampler(self._repetition)
        self._from_us = self._height = self._phase = 0
        self._conditions: tuple[int, int] | None = None
        """The number of fault changes and the epoch for which the sample holds."""
        self._sample: Sample | None = None
        self._members: dict[str, Member] = {}
        """All validators by id while blocks are decided here; otherwise empty."""
        self._event_id = self._since_us = self._decided_us = 0
        self._uncounted = self._counted_us = 0
        """The number of blocks that ``count`` has yet to add, and the time at which they begin."""

    @property
    def is_running(self) -> bool:
        """Whether the next block is to be decided without its votes."""
        return bool(self._members)

    def start(self, from_us: int) -> None:
        """Watch the blocks that are executed from ``from_us`` on."""
        self._from_us = from_us
        self._world.scheduler.chunk = CHUNK
        self._repetition.listen()
        self._world.recorder.subscribe(Executed, self._on_executed)

    # Watching and sampling

    def _on_executed(self, record: Executed) -> None:
        """Measure the round, and look at the network once before the next block is due."""
        block = record.block
        if self._members or block is None or record.replayed or record.at_us < self._from_us:
            return
        self._sampler.executed(record.at_us, block)
        if record.sequence > self._height:
            self._height = record.sequence
            period_us = self._world.settings.empty_block_us
            at_us = block.batch.time_us + period_us - 1 - self._phase * period_us // (2 * PHASES)
            if at_us > record.at_us:
                self._world.scheduler.push_own(at_us, KERNEL, self._check_for_idle)

    def _check_for_idle(self, now_us: int, _event_id: int, _payload: None) -> None:
        self.looks += 1
        self._world.scheduler.now_us = now_us
        members = {} if self._members else self._waiting_members()
        if members and status.is_working(self._world, now_us, self._world.validators):
            self._phase = (self._phase + 1) % PHASES  # A STATUS is in flight; try another moment.
            members = {}
        if not members:
            self._sampler.cancel()
            return
        node = next(iter(members.values())).node
        conditions = self._faults.changes, node.committee.epoch
        if conditions != self._conditions:
            self._conditions, self._sample = conditions, None
            self._sampler.cancel()
        if self._sample is None:
            for block in node.chain.last(1):
                self._sample = self._sampler.add(now_us, block, len(members), self._world.settings)
        if self._sample is not None:
            self._take_over_timers(now_us, members)

    def _waiting_members(self) -> dict[str, Member]:
        """All validators if the network is calm; otherwise empty."""
        world, members = self._world, {}
        if world.closed or not self._faults.is_dormant():
            return {}
        if any(host.timers.ids for host in world.hosts[1:] if host.kind != "validator"):
            return {}
        for host in world.validators:
            node = host.node
            if type(node) is not Validator or host.clock is not None:
                return {}
            rounds, due_us = node.fast_path("empty_rounds"), host.timers.due_us
            if rounds is None or node.replica.executed != self._height:
                return {}
            if due_us.keys() != {rounds.block_timer, rounds.status_timer}:
                return {}
            if not rounds.is_between_rounds():
                return {}
            members[host.id] = Member(host, node, rounds, dict(due_us))
        return members

    # Deciding blocks

    def _take_over_timers(self, now_us: int, members: dict[str, Member]) -> None:
        """Take the validators' timers out of the queue, and drop the events of cancelled ones."""
        heap, hosts = self._world.scheduler.heap, self._world.hosts
        for member in members.values():
            member.host.timers.clear()
        # An entry of the heap has its time at [0], its kind at [1], an id that encodes its host at
        # [2], and a timer's key at [4].
        heap[:] = [
            entry
            for entry in heap
            if entry[1] != TIMER
            or hosts[entry[2] >> INSTANCE_SHIFT].timers.runs(entry[4], entry[2])
        ]
        heapify(heap)
        self._members, self._since_us, self._decided_us = members, now_us, now_us
        period_us = self._world.settings.empty_block_us
        self._counted_us = now_us - (self._uncounted + 1) * period_us
        self._plan_block(now_us)

    def _plan_block(self, now_us: int) -> None:
        """Schedule the decision of the next block, unless anything else has to happen first."""
        assert self._sample is not None
        proposer = self._members[next(iter(self._members.values())).node.leader]
        if not proposer.rounds.is_between_rounds():
            self.resume(now_us)
            return
        self.busy_until_us = proposer.due_us[proposer.rounds.block_timer] + self._sample.over_us
        self.yield_to_events(now_us)
        if self._members:
            scheduler = self._world.scheduler
            self._event_id = scheduler.push_own(
                self.busy_until_us, EMPTY_BLOCK, self._decide_block, proposer
            )

    def yield_to_events(self, now_us: int) -> None:
        """Return to full simulation if another event is due before the next block is decided."""
        heap = self._world.scheduler.heap
        if self._members and any(
            entry[0] <= self.busy_until_us and is_activity(entry) for entry in heap
        ):
            self.resume(now_us)

    def _decide_block(self, now_us: int, event_id: int, proposer: Member) -> None:
        """Have a quorum sign the proposer's block, and all validators execute it."""
        if event_id != self._event_id:
            return
        members, committee = self._members, proposer.node.committee
        batch = proposer.rounds.block(proposer.due_us[proposer.rounds.block_timer])
        self._height += 1
        # The quorum rotates with the height; the ids are doubled so that it can wrap around.
        signers = (committee.ids * 2)[self._height % committee.n :][: committee.quorum]
        votes = tuple(members[node].rounds.vote(batch) for node in committee.ids if node in signers)
        certificate = proposer.rounds.certificate(votes)
        self._world.recorder.detail(Agreed(now_us, "", self._height))
        checkpoints: list[Message] = []
        for member in members.values():
            effects = member.rounds.decide(now_us, batch, certificate)
            checkpoints += self._carry_out(now_us, member, member.node.consume(now_us, effects))
        for member in members.values():
            for message in checkpoints:
                self._carry_out(now_us, member, member.node.handle(Receive(now_us, message)))
        assert self._sample is not None
        is_checkpoint = self._height % self._world.settings.checkpoint_interval == 0
        for member in members.values():
            next_us = batch.time_us + self._sample.gap_us[is_checkpoint]
            member.due_us[member.rounds.block_timer] = next_us
        self._decided_us = now_us
        self._uncounted += 1
        if self._height % (CHUNK // 2) == 0:  # so that progress reports show the messages
            self.count()
        self._plan_block(now_us)

    def _carry_out(self, now_us: int, member: Member, effects: list[do.Effect]) -> list[Message]:
        """Carry out a validator's effects, with writes that are durable at once. Return the
        messages that it signed for the others."""
        host, emitter, sent = member.host, self._world.emitter, []
        effect: Any
        for effect in effects:
            kind = type(effect)
            if kind is do.SetTimer:
                member.due_us[effect.key] = now_us + effect.delay_us
            elif kind is do.CancelTimer:
                member.due_us.pop(effect.key, None)
            elif kind is do.Persist or kind is do.Compact:
                host.disk.append(effect)
                host.disk.complete(host.disk.start())
            elif kind is do.Broadcast:
                if effect.message.sender == host.id:
                    emitter.signed(now_us, host, effect.message)
                    sent.append(effect.message)
            elif kind is not do.Compute:
                emitter.effects[kind](now_us, host, effect)
        return sent

    def resume(self, at_us: int) -> None:
        """Give the validators their timers back, and run the events that precede ``at_us``."""
        if not self._members:
            return
        self.count()
        members, self._members, self._event_id = self._members, {}, 0
        interval_us = self._world.settings.status_interval_us
        for host, _, _, timers in members.values():
            for key, due_us in timers.items():
                # Move an overdue timer ahead by the intervals that it has missed, rounded up.
                missed = max(0, -((due_us - self._decided_us) // interval_us))
                host.timers.set(due_us + missed * interval_us, key, 0)
        if self._decided_us > self._since_us:
            self._world.recorder.note(Skipped(self._decided_us, "", self._since_us))
        self._world.scheduler.run_overdue(at_us)

    def count(self) -> None:
        """Add the messages and work of the skipped rounds to the counters, by repeating those of
        the sample. Blocks that don't make up a whole sample are left for the next call."""
        if self._sample is None or self._uncounted < self._sample.blocks:
            return
        first, last, blocks, *_ = self._sample
        times, self._uncounted = divmod(self._uncounted, blocks)
        self._repetition.repeat(first, last, self._counted_us, times)
        self._counted_us += times * (last.at_us - first.at_us)
