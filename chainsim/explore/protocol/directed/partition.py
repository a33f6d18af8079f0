"""Runs one network partition of a *directed run*, which steers a consensus protocol towards a fork.

Such a run lets one value be decided, or nearly so, and then tries to get a different one decided.
The first value is the *incumbent*, and any other a *rival*. The run is a series of partitions. In
each, one *group* of validators exchanges messages, and those to other validators are held back.

The group advances phase by phase; a *phase* is all messages of one kind, log index and round, such
as the PREPAREs for a block. A *statement* is a message's content, which a resend doesn't change. A
*token* stands for a batch of requests. The *attacker* controls the Byzantine validators.

Each ``_PERCENT`` constant is the probability of the event that its docstring describes.
"""

from collections import defaultdict
from collections.abc import Sequence
from typing import Final, NamedTuple

from chainsim.explore.protocol.directed.attacker import Attacker
from chainsim.explore.protocol.directed.choices import Choices
from chainsim.explore.protocol.directed.driver import Driver
from chainsim.explore.protocol.directed.forgery_trials import Gain
from chainsim.explore.protocol.directed.goal import ForkGoal
from chainsim.explore.protocol.directed.message_pool import Envelope
from chainsim.explore.protocol.directed.node_faults import NodeFaults
from chainsim.explore.protocol.directed.time_outs import WAKE_UPS, TimeOuts, WakeUp
from chainsim.explore.protocol.directed.value_tracking import Statement
from chainsim.users_protocols.protocol_run.messages import Message
from chainsim.users_protocols.protocol_run.process import Process

BASE_EVENTS: Final = 10
"""Limit on a partition's events for each pair of validators, so that a livelock ends."""
PHASE_EVENTS: Final = 3
"""Events added to ``BASE_EVENTS`` for each phase that the protocol needs to decide."""
ECHOED_VOTES: Final = 3
"""Number of the latest votes that the attacker echoes to an idle group. Older ones are stale."""
LAST_RECEIVERS: Final = (0, 0, 1, 1, 1, 2)
"""The choices, weighted by repetition, for how many honest nodes get the last phase when a
partition is interrupted. Most attacks start from a value that only a few nodes have locked."""
DROPPED_PHASE_PERCENT: Final = 8
"""With ``drops_phases``, a phase is dropped. This is rare, so that most rounds still finish."""
OTHER_FORGERY_PERCENT: Final = 15
"""A message other than a proposal is forged. This is rare, since proposals choose the value."""
UNHEARD_SENDER_PERCENT: Final = 50
"""With ``random_quorums``, all quorums of a phase omit one sender, as if a leader were slow."""
TIME_OUT_PERCENT: Final = 70
"""A node that still waits after its random quorum times out, since no more messages will come."""


class SharedParts:
    """The components that all partitions of a run share."""

    def __init__(self, driver: Driver, choices: Choices) -> None:
        self.driver: Final = driver
        self.choices: Final = choices
        self.goal: Final = ForkGoal(driver)
        self.node_faults: Final = NodeFaults(driver, self.goal, choices)
        self.time_outs: Final = TimeOuts(driver, self.node_faults, choices)
        self.attacker: Final = Attacker(driver, self.goal, choices)


class PartitionOptions(NamedTuple):
    """The faults within a partition's group. The defaults give a healthy network."""

    forges: bool = False
    """Whether the attacker replaces its genuine messages with forgeries."""
    echoes_votes: bool = False
    """Whether the attacker repeats honest votes in its own name."""
    seeks_decision: bool = False
    """Whether the attacker gets each certificate first, and tries to forge a decision from it."""
    incumbent_broadcasts: int | None = None
    """How many kinds of broadcast for the incumbent get through in each round; None if all do."""
    counts_view_change: bool = False
    """Whether the phases before the first proposal count towards the partition's length."""
    drops_phases: bool = False
    """Whether an occasional phase is withheld from one member of the group, or from all."""
    random_quorums: bool = False
    """Whether each node receives each phase only from a random quorum of senders."""
    times_out_alone: bool = False
    """Whether only one member of an idle group times out, rather than all together."""
    resends_first: bool = False
    """Whether an idle group gets to send heartbeats and resends before any node times out."""


class ActivePartition:
    """Runs one partition. The caller has chosen the group, and queued the messages for it that
    earlier partitions held back."""

    def __init__(self, search: SharedParts, options: PartitionOptions) -> None:
        self._search: Final = search
        self._driver: Final = search.driver
        self._goal: Final = search.goal
        self._choices: Final = search.choices
        self._options: Final = options
        self._earlier_decider: Final = search.goal.first_decider
        """The node that made the run's first decision, if that was before this partition."""
        self.phases = 0
        """Number of phases so far in which an honest node has made a new statement or decided."""
        self._passed: Final[dict[int, set[str]]] = defaultdict(set)
        """By round, the kinds of broadcast for the incumbent that have been let through."""
        self._votes: dict[Statement, Message] = {}
        """The honest votes that the attacker has yet to echo."""
        search.node_faults.begin_partition()

    @property
    def is_over(self) -> bool:
        """Whether the run is over, or its first decision has happened in this partition."""
        return self._goal.is_over or self._goal.first_decider is not self._earlier_decider

    def run(self, phases: int, max_rounds: int, until_index: int = 0) -> None:
        """Run for a number of phases, or until all honest nodes have decided ``until_index``.

        The partition ends earlier if its group stays idle, or has timed out in ``max_rounds``
        rounds. While honest nodes make progress on a rival, a non-zero ``max_rounds`` is raised.
        """
        driver, goal, kernel = self._driver, self._goal, self._driver.kernel
        events = (BASE_EVENTS + PHASE_EVENTS * driver.profile.phases) * len(kernel.ids) ** 2
        last_event = kernel.events + events
        wake_ups = 0
        # One round may need a time-out for each of its phases, so the limit counts rounds.
        failed_rounds: set[int] = set()
        is_counting = self._options.counts_view_change
        while self.phases < phases and kernel.events < last_event and not self.is_over:
            if until_index and all(node.decided >= until_index for node in kernel.honest):
                return
            progress = driver.progress
            statements = len(driver.statements)
            if not self._advance():
                # The group is idle. Try the next way to wake it, or give up.
                if wake_ups == len(WAKE_UPS) or len(failed_rounds) >= max_rounds:
                    return
                if self._wake_up(WAKE_UPS[wake_ups], is_first=wake_ups == 0):
                    failed_rounds.add(self._highest_round())
                wake_ups += 1
            if len(driver.statements) > statements:
                is_counting = True  # a node has named a value, so the view change is over
                if max_rounds and goal.is_for_rival(driver.statements[-1]):
                    max_rounds = max(max_rounds, len(failed_rounds) + 1)
            if driver.progress > progress:
                wake_ups = 0
                if is_counting:
                    self.phases += 1

    def _highest_round(self) -> int:
        """The highest round that a member of the group has reached."""
        return max(self._driver.rounds[process.name] for process in self._driver.members)

    def interrupt(self) -> list[Envelope]:
        """End the partition in mid-round: deliver the next phase to a few nodes only. Return all
        messages that remain undelivered."""
        driver, choices = self._driver, self._choices
        if not driver.queue or self.is_over:
            return driver.hold_back()
        envelopes = driver.take_phase()
        receivers = list(driver.kernel.byzantine)
        # Honest nodes don't get a deciding phase, since the round must stay unfinished.
        if envelopes[0].message.kind not in driver.profile.deciding_kinds:
            honest = sorted({envelope.receiver for envelope in envelopes}.difference(receivers))
            receivers += choices.sample(honest, choices.pick(LAST_RECEIVERS))
        return self._deliver_to(receivers, envelopes) + driver.hold_back()

    def _advance(self) -> bool:
        """Submit tokens, deliver a phase or echo votes. Return False if the group is idle."""
        driver = self._driver
        if driver.kernel.has_mempool or not driver.queue:
            offered = [driver.offer_token(process) for process in driver.members]
            if any(offered):
                return True
        if driver.queue:
            self._deliver(self._apply_faults(driver.take_phase()))
        elif self._votes:
            self._search.attacker.echo_votes(list(self._votes.values())[-ECHOED_VOTES:])
            self._votes = {}
        else:
            return False
        return True

    def _wake_up(self, wake_up: WakeUp, *, is_first: bool) -> bool:
        """Try to make an idle group send again by the method ``wake_up``, and fall back to a
        time-out. Return whether a node timed out. ``is_first``: the first try since progress."""
        driver, search, options = self._driver, self._search, self._options
        if wake_up != "time-out":
            # A node that missed the deciding round may be stuck there until it gets those votes.
            if self._earlier_decider is not None:
                driver.release_current()
            search.time_outs.resend(everything=wake_up == "resend-all")
        elif is_first and options.forges:
            # Before the time-out, try a forged message. ``Gain`` names the effect that is wanted:
            # any new statement that doesn't support the incumbent, or a decision.
            if self._earlier_decider and self._choices.chance(OTHER_FORGERY_PERCENT):
                driver.queue += search.attacker.forge_unprompted(Gain.ANSWER)
            elif search.attacker.catch_up_kinds:
                driver.queue += search.attacker.forge_unprompted(Gain.DECISION)
        if is_first and options.resends_first and not driver.queue:
            search.time_outs.resend(everything=False)
        if driver.queue:
            return False
        if options.times_out_alone:
            return search.time_outs.at_one_member()
        return search.time_outs.together()

    # One phase

    def _apply_faults(self, envelopes: list[Envelope]) -> list[Envelope]:
        """Drop or forge messages of a phase as the options say, and return those to deliver."""
        driver, options, choices = self._driver, self._options, self._choices
        first = envelopes[0].message
        if driver.is_gossip(first):
            return envelopes
        is_view_change = driver.is_view_change(first)
        by_sender = {envelope.message.id: envelope.message for envelope in envelopes}
        has_one_sender = len(by_sender) == 1
        if options.echoes_votes:
            self._note_votes(list(by_sender.values()))
        if options.drops_phases and not is_view_change and choices.chance(DROPPED_PHASE_PERCENT):
            missed = choices.pick((driver.group, [choices.pick(driver.group)]))
            envelopes = [envelope for envelope in envelopes if envelope.receiver not in missed]
        if options.forges and first.is_labelled and (is_view_change or has_one_sender):
            is_proposal = not is_view_change and driver.tracker.holds_token(first)
            if is_proposal or choices.chance(OTHER_FORGERY_PERCENT):
                envelopes = self._search.attacker.forge_in_phase(envelopes)
        if options.seeks_decision and has_one_sender and driver.values_of(first):
            envelopes = self._deliver_to(driver.kernel.byzantine, envelopes)
            envelopes = self._search.attacker.forge_unprompted(Gain.DECISION) or envelopes
        elif has_one_sender and not is_view_change:
            return [envelope for envelope in envelopes if not self._is_withheld(envelope.message)]
        return envelopes

    def _note_votes(self, messages: list[Message]) -> None:
        """Record a phase's messages as votes to echo, if several honest nodes have sent one."""
        honest = [vote for vote in messages if vote.id not in self._driver.kernel.byzantine]
        if len(honest) > 1:
            for vote in honest:
                if not self._goal.supports_incumbent(vote):
                    self._votes[self._driver.tracker.statement(vote)] = vote

    def _is_withheld(self, message: Message) -> bool:
        """Whether to drop a broadcast for the incumbent, under ``incumbent_broadcasts``."""
        limit = self._options.incumbent_broadcasts
        is_broadcast = message.is_labelled and len(message.to) > 1
        if limit is None or not is_broadcast or not self._goal.supports_incumbent(message):
            return False
        passed = self._passed[message.round]
        if len(passed) < limit:
            passed.add(message.kind)
        return message.kind not in passed

    def _deliver_to(self, receivers: Sequence[str], envelopes: list[Envelope]) -> list[Envelope]:
        """Deliver a phase to some receivers only, and return its other messages."""
        self._deliver([envelope for envelope in envelopes if envelope.receiver in receivers])
        return [envelope for envelope in envelopes if envelope.receiver not in receivers]

    def _deliver(self, envelopes: list[Envelope]) -> None:
        """Deliver the messages of one phase, receiver by receiver."""
        driver, goal, choices = self._driver, self._goal, self._choices
        inboxes: dict[str, list[Envelope]] = defaultdict(list)
        # Messages for the incumbent come last, so that a quorum can form without them.
        for envelope in sorted(envelopes, key=lambda sent: goal.names_incumbent(sent.message)):
            inboxes[envelope.receiver].append(envelope)
        receivers = choices.shuffled(list(inboxes))
        if goal.first_decider is None and goal.incumbent:
            # The first node to decide is cut off from the rest. Deliver to the incumbent's
            # supporters last, so that they stay in the run, and can back it against that decision.
            receivers.sort(key=lambda id_: driver.support(id_, goal.incumbent))
        unheard_sender = ""
        if self._options.random_quorums and choices.chance(UNHEARD_SENDER_PERCENT):
            unheard_sender = choices.pick(driver.kernel.ids)
        for id_ in receivers:
            process = driver.active[id_]
            if process.instance is None or self.is_over:
                continue
            if self._options.random_quorums:
                self._receive_quorum(process, inboxes[id_], unheard_sender)
            else:
                self._receive(process, inboxes[id_])

    def _receive_quorum(self, process: Process, inbox: list[Envelope], unheard_sender: str) -> None:
        """Let a node hear a random quorum of a phase. If it waits for more, it may time out."""
        driver, choices = self._driver, self._choices
        quorum = driver.kernel.judge.committee.quorum
        peers = {envelope.message.id for envelope in inbox} - {process.id}
        senders = choices.shuffled(sorted(peers))
        senders.sort(key=lambda id_: id_ == unheard_sender)
        heard = process.id, *senders[: quorum - 1]
        progress = driver.progress
        self._receive(process, [envelope for envelope in inbox if envelope.message.id in heard])
        if process.is_byzantine or self.is_over:
            return
        is_waiting = len(senders) >= quorum and driver.progress == progress
        if is_waiting and choices.chance(TIME_OUT_PERCENT):
            self._search.time_outs.at(process)

    def _receive(self, process: Process, inbox: list[Envelope]) -> None:
        if not inbox:
            return
        self._search.node_faults.before_delivery(process, inbox)
        for envelope in inbox:
            if self.is_over:
                return
            decided = process.decided
            self._driver.deliver(envelope)
            if process.decided > decided:
                self._goal.note_decision(process, envelope.message)
