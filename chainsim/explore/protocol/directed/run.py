"""Makes one *directed run*, which tries to steer a user's consensus protocol into a fork.

A fork needs two honest nodes that decide different values at one log index. So the run is a series
of network partitions. In each, only one *group* of validators exchanges messages:

1. A few partitions are interrupted in mid-round, to leave locks and stale messages behind.
2. One lasts until an honest node, the *first decider*, decides a value, the *incumbent*. Until
   then,
   the incumbent is the value that honest nodes supported last.
3. Further partitions try to make another node decide a different value, a *rival*.

A partition's length counts *phases*; a phase is all messages of one kind, such as a round's prepare
votes. The ``kernel`` runs the nodes, the ``driver`` delivers their messages, and ``odds`` has the
probabilities of all choices. The package's docstring has an example.
"""

from typing import Final, NamedTuple

from chainsim.explore.protocol.directed import odds
from chainsim.explore.protocol.directed.choices import Choices
from chainsim.explore.protocol.directed.driver import Driver
from chainsim.explore.protocol.directed.forgery_trials import Gain
from chainsim.explore.protocol.directed.message_pool import Envelope
from chainsim.explore.protocol.directed.partition import (
    ActivePartition,
    PartitionOptions,
    SharedParts,
)
from chainsim.explore.protocol.directed.profile import MAX_PHASES, ProtocolProfile
from chainsim.explore.protocol.moves import TWINS
from chainsim.users_protocols.protocol_run.kernel import Kernel
from chainsim.users_protocols.protocol_run.process import Process
from chainsim.users_protocols.protocol_run.trial import snapshot_node
from scenarios.faults.byzantine import ALTER

UNLIMITED: Final = 10**6
"""A number of phases, rounds or indexes that no run reaches."""
FEW_ROUNDS: Final = 3
"""The number of failed rounds after which a partition is given up, unless it should last until the
attacker's turn to lead."""
VIEW_CHANGE_PHASES: Final = 4
"""Maximum number of phases added to a partition for its view change, which seldom takes more."""
MAX_BACKLOG: Final = 60
"""Maximum number of held-back messages that a new group gets. More would use up the run's budget
of events."""


class InterruptedPartition(NamedTuple):
    """A partition that can resume: its group, its active processes and its pending messages."""

    group: list[str]
    active: dict[str, Process]
    envelopes: list[Envelope]


def learn_normal_case(kernel: Kernel, profile: ProtocolProfile, choices: Choices) -> None:
    """Run the protocol without faults until it decides. Record in ``profile`` how many phases and
    rounds that took, and which kinds of message it used."""
    driver = Driver(kernel, profile)
    partition = ActivePartition(SharedParts(driver, choices), PartitionOptions())
    partition.run(MAX_PHASES, max_rounds=len(kernel.ids))
    proposals = [message for message in kernel.sent if driver.values_of(message)]
    profile.decides = bool(kernel.log)
    profile.allows_trials = snapshot_node(kernel.honest[0]) is not None
    profile.phases = max(1, partition.phases - 1)  # the decision itself has counted as one
    if profile.decides and proposals:
        before = [message for message in proposals if message.step < len(kernel.taken) - 1]
        profile.rounds = max(1, len({message.round for message in before}))
        profile.normal_case_kinds = frozenset(message.kind for message in before)
        profile.view_change_kinds.difference_update(profile.normal_case_kinds)
        profile.first_proposer = proposals[0].id


class DirectedRun:
    """Makes one directed run on a kernel that has started."""

    def __init__(
        self, kernel: Kernel, profile: ProtocolProfile, allowed: frozenset[str], choices: Choices
    ) -> None:
        self._kernel: Final = kernel
        self._allowed: Final = allowed
        self._choices: Final = choices
        self._driver: Final = Driver(kernel, profile)
        self._search: Final = SharedParts(self._driver, choices)
        self._goal: Final = self._search.goal
        self._echoes_votes: Final = bool(kernel.byzantine) and ALTER in allowed
        self._forges: Final = self._echoes_votes and choices.chance(odds.FORGING_PERCENT)
        self._seeks_decision: Final = self._forges and choices.chance(odds.FORGED_DECISION_PERCENT)
        self._mode: Final = "attacked" if kernel.byzantine else "honest"
        self._interrupted: Final[list[InterruptedPartition]] = []

    @property
    def _period(self) -> str:
        return "before" if self._goal.first_decider is None else "after"

    def run(self) -> None:
        """Take steps until a check fails, or the run can't lead to a fork any more."""
        if self._forges and self._choices.chance(odds.CATCH_UP_PERCENT):
            self._search.attacker.prepare_catch_up()
        # Forgeries are edited copies of real messages, and a full decision supplies every kind.
        if self._seeks_decision or self._choices.chance(odds.WARM_UP_PERCENT):
            self._warm_up()
        self._search.node_faults.begin(self._allowed)
        self._reach_first_decision()
        if self._goal.first_decider is not None:
            self._seek_rival(self._goal.first_decider)

    def _warm_up(self) -> None:
        """Decide the first indexes without faults, and seek the fork at the next one."""
        self._goal.begin_at(UNLIMITED)  # no decision of the warm-up counts as the first
        until_index = self._driver.last_index = self._choices.pick(odds.WARM_UP_INDEXES)
        healthy = ActivePartition(self._search, PartitionOptions())
        healthy.run(UNLIMITED, len(self._kernel.ids), until_index)
        self._goal.begin_at(len(self._kernel.log) + 1)

    def _reach_first_decision(self) -> None:
        choices = self._choices
        depth = self._driver.profile.phases
        if choices.chance(odds.RANDOM_QUORUMS_PERCENT):
            # Allow three times the usual phases, since a DAG protocol may decide a block only
            # through a later one, and must fetch missing blocks.
            length = choices.between(1, 3 * depth)
            self._run_partition(PartitionOptions(random_quorums=True), length, UNLIMITED)
        interruptions = 0 if self._seeks_decision else choices.pick(odds.INTERRUPTIONS_BEFORE)
        lengths = [choices.between(1, depth) for _ in range(interruptions)]
        # There are two unlimited attempts, because the first group may be unable to decide.
        for phases in (*lengths, UNLIMITED, UNLIMITED):
            if self._goal.first_decider is None:
                self._next_partition(phases)

    def _seek_rival(self, first_decider: Process) -> None:
        choices = self._choices
        self._search.attacker.request_catch_up(first_decider)
        self._search.node_faults.after_first_decision()
        # Resume interrupted partitions without the first decider: each may still decide its own
        # value. Skip the last one, which produced the first decision.
        others = [id_ for id_ in self._kernel.ids if id_ != first_decider.id]
        for partition in self._interrupted[:-1]:
            if not self._goal.is_over and choices.chance(odds.COMPLETE_PERCENT):
                self._resume(partition._replace(group=others))
                options = PartitionOptions(echoes_votes=self._echoes_votes)
                self._run_partition(options, UNLIMITED, max_rounds=0)
        for _ in range(choices.pick(odds.INTERRUPTIONS_AFTER[self._mode])):
            self._next_partition(choices.between(1, self._driver.profile.phases))
        self._next_partition(UNLIMITED)

    def _next_partition(self, phases: int) -> None:
        """Run a new or a resumed partition for about ``phases`` phases."""
        choices, goal = self._choices, self._goal
        if goal.is_over:
            return
        goal.choose_incumbent()
        options = self._draw_options()
        if options.counts_view_change:
            phases += choices.between(0, VIEW_CHANGE_PHASES)
        earlier = [partition for partition in self._interrupted[:-1] if partition.envelopes]
        if earlier and goal.first_decider is None and choices.chance(odds.RESUME_PERCENT):
            partition = choices.pick(earlier)
            self._interrupted.remove(partition)
            self._resume(partition)
        else:
            self._choose_group()
            self._choose_backlog()
            self._prepare_attack(options)
        max_rounds = len(self._kernel.ids) + 1  # every validator gets a turn to lead
        # If the incumbent is decided or its broadcasts are blocked, a few rounds test any rival.
        is_withheld = options.incumbent_broadcasts == 0 and goal.incumbent
        if (goal.first_decider is not None or is_withheld) and not options.forges:
            max_rounds = FEW_ROUNDS
        self._run_partition(options, phases, max_rounds)

    def _draw_options(self) -> PartitionOptions:
        choices = self._choices
        has_decision = self._goal.first_decider is not None
        is_byzantine = self._kernel.program.greeting.fault_model == "byzantine"
        may_forge = self._forges and bool(self._goal.incumbent)
        return PartitionOptions(
            forges=may_forge and (has_decision or choices.chance(odds.EARLY_FORGING_PERCENT)),
            echoes_votes=self._echoes_votes,
            seeks_decision=self._seeks_decision and not has_decision,
            incumbent_broadcasts=choices.pick(odds.INCUMBENT_BROADCASTS[self._period]),
            counts_view_change=choices.chance(odds.EARLY_INTERRUPT_PERCENT),
            drops_phases=choices.chance(odds.DROPPING_PERCENT),
            times_out_alone=self._draw_lone_time_outs(is_byzantine=is_byzantine),
            resends_first=choices.chance(odds.RESENDS_FIRST_PERCENT),
        )

    def _draw_lone_time_outs(self, *, is_byzantine: bool) -> bool:
        """Draw whether nodes time out one at a time, as is usual in crash-tolerant protocols."""
        usual = not is_byzantine
        if self._choices.chance(odds.USUAL_TIME_OUT_PERCENT):
            return usual
        return not usual

    def _run_partition(self, options: PartitionOptions, phases: int, max_rounds: int) -> None:
        driver = self._driver
        partition = ActivePartition(self._search, options)
        partition.run(phases, max_rounds)
        pending = partition.interrupt()
        self._interrupted.append(InterruptedPartition(driver.group, dict(driver.active), pending))

    def _resume(self, partition: InterruptedPartition) -> None:
        """Restore a group, and queue its unfinished rounds without the incumbent's messages."""
        driver = self._driver
        driver.group = partition.group
        driver.active.update(partition.active)
        rounds = {envelope.message.round for envelope in partition.envelopes}
        for envelope in driver.held_back:
            is_due = envelope.message.round in rounds and envelope.receiver in driver.group
            if is_due and not self._goal.supports_incumbent(envelope.message):
                driver.queue.append(envelope)

    def _choose_group(self) -> None:
        """Choose the next group: usually a quorum with the attacker, without the first decider."""
        choices, kernel, goal = self._choices, self._kernel, self._goal
        # The group is the first ``size`` ids, so each step below moves preferred ids to the front.
        ids = choices.shuffled(kernel.ids)
        if choices.chance(odds.LEAST_SUPPORT_PERCENT):
            ids.sort(key=lambda id_: self._driver.support(id_, goal.incumbent))
        byzantine = kernel.byzantine
        ids.sort(key=lambda id_: id_ not in byzantine or choices.chance(odds.NO_PRIORITY_PERCENT))
        if goal.first_decider is not None:
            ids.remove(goal.first_decider.id)
            is_included = choices.chance(odds.WITH_DECIDER_PERCENT[self._mode])
            ids.insert(0 if is_included else len(ids), goal.first_decider.id)
        size = kernel.judge.committee.quorum
        if choices.chance(odds.ALL_VALIDATORS_PERCENT):
            size = len(ids)
        elif size > 2 and choices.chance(odds.BELOW_QUORUM_PERCENT):
            size -= 1
        self._driver.group = sorted(ids[:size], key=kernel.ids.index)

    def _choose_backlog(self) -> None:
        """Queue some of the newest held-back messages for the new group."""
        driver, goal, choices = self._driver, self._goal, self._choices
        backlog = list(driver.held_back)[-MAX_BACKLOG:]
        omitted_values = 0
        if not self._interrupted:
            backlog = driver.hold_back()  # the messages of the boots, or of the warm-up
        elif not choices.chance(odds.BACKLOG_PERCENT):
            driver.reset_links()
            return
        elif choices.chance(odds.RIVAL_BACKLOG_PERCENT[self._period]):
            omitted_values = goal.incumbent
        for envelope in backlog:
            if omitted_values and driver.values_of(envelope.message) & omitted_values:
                continue
            if envelope.receiver in driver.group and not driver.is_gossip(envelope.message):
                driver.queue.append(envelope)

    def _prepare_attack(self, options: PartitionOptions) -> None:
        """Perhaps replace Byzantine members by fresh copies (twins), and open with a forgery."""
        driver, goal, attacker = self._driver, self._goal, self._search.attacker
        if TWINS in self._allowed and goal.incumbent:
            for process in driver.members:
                if not process.is_byzantine:
                    continue
                # A node that has decided works on the next index, so only a fresh twin can help.
                if process.decided >= goal.index or self._choices.chance(odds.TWIN_PERCENT):
                    attacker.switch_to_twin(process.id)
        if options.forges and self._choices.chance(odds.UNPROMPTED_PERCENT):
            driver.queue += attacker.forge_unprompted(Gain.ANSWER)
