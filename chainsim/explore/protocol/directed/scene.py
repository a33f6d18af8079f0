"""Plays one scene of a directed run, in which a group of validators runs phase by phase."""

from __future__ import annotations

from collections import defaultdict
from typing import Final, NamedTuple

from chainsim.explore.protocol.directed.attacker import Attacker
from chainsim.explore.protocol.directed.choices import Choices
from chainsim.explore.protocol.directed.colours import Statement
from chainsim.explore.protocol.directed.driver import Driver
from chainsim.explore.protocol.directed.goal import Goal
from chainsim.explore.protocol.directed.lapses import Lapses
from chainsim.explore.protocol.directed.time_outs import TimeOuts
from chainsim.explore.protocol.directed.transit import Mail
from chainsim.explore.protocol.directed.tryout import Gain
from chainsim.protocol_run.messages import Message
from chainsim.protocol_run.process import Process

SCENE_EVENTS: Final = 10
PHASE_EVENTS: Final = 3
"""For each pair of validators: the events of a scene, and the further ones for each phase that a
decision needs."""
NUDGES: Final = ("time-out", "resend", "time-out", "insist", "time-out")
"""The attempts to get a group moving, which begin again whenever an honest node has said something
new. A time-out also follows each that sends nothing."""
SECONDED_VOTES: Final = 3
"""The number of the last distinct votes that the attacker seconds when a group comes to rest."""
LAST_RECEIVERS: Final = (0, 0, 1, 1, 1, 2)
"""The number of honest nodes that get the last phase of a scene that is cut. A lock that few nodes
have is the start of most attacks."""
SKIP: Final = 8
"""The phases that miss one member or all, in a scene that skips."""
OTHER_FORGERIES: Final = 15
"""The odds of forging a message that is no proposal, and of volunteering one at a rest."""
SHUN: Final = 50
"""The scattered phases in which all nodes miss the same sender, such as the leader."""
IMPATIENT: Final = 70
"""The odds that a node times out if the quorum of a scattered phase is not enough for it."""


class Search:
    """The parts of the search that all scenes of a run share."""

    def __init__(self, driver: Driver, choices: Choices) -> None:
        self.driver: Final = driver
        self.choices: Final = choices
        self.goal: Final = Goal(driver)
        self.lapses: Final = Lapses(driver, self.goal, choices)
        self.time_outs: Final = TimeOuts(driver, self.lapses, choices)
        self.attacker: Final = Attacker(driver, self.goal, choices)


class Manner(NamedTuple):
    """The ways in which one scene departs from a healthy network."""

    forges: bool = False
    """Whether the attacker puts forgeries in the place of its true messages."""
    seconds: bool = False
    """Whether it seconds honest votes."""
    seeks_decision: bool = False
    """Whether it tries to make a node decide with each certificate that it sees first."""
    favourite_depth: int | None = None
    """The number of broadcasts for the favourite that get through in each round; None if all do."""
    counts_election: bool = False
    """Whether the phases before the first proposal count towards the cut."""
    skips: bool = False
    """Whether a phase now and then misses one member, or all."""
    scatters: bool = False
    """Whether each node hears another quorum in every phase."""
    times_out_alone: bool = False
    """Whether one member times out, and not all together."""
    resends_first: bool = False
    """Whether heartbeats and resends arrive before a time-out."""


class Scene:
    """One group's turn. The caller has chosen the group, and has queued its backlog."""

    def __init__(self, search: Search, manner: Manner) -> None:
        self._search: Final = search
        self._driver: Final = search.driver
        self._goal: Final = search.goal
        self._choices: Final = search.choices
        self._manner: Final = manner
        self._keeper: Final = search.goal.keeper
        self.phases = 0
        """The phases so far in which honest nodes have said something new."""
        self._passed: Final[dict[int, set[str]]] = defaultdict(set)
        """By round, the kinds of broadcast for the favourite that have got through."""
        self._votes: dict[Statement, Message] = {}
        """The honest votes since the attacker last seconded any."""
        search.lapses.begin_scene()

    @property
    def is_over(self) -> bool:
        """Whether the run is over, or has made its secret decision in this scene."""
        return self._goal.is_over or self._goal.keeper is not self._keeper

    def play(self, phases: int, patience: int, until_index: int = 0) -> None:
        """Go on for some phases, or until all honest nodes have decided an index. The scene ends
        earlier after time-outs in ``patience`` rounds that bring no rival forward."""
        driver, goal, kernel = self._driver, self._goal, self._driver.kernel
        events = (SCENE_EVENTS + PHASE_EVENTS * driver.habits.phases) * len(kernel.ids) ** 2
        last_event = kernel.events + events
        nudges = spare = 0
        # A round may need a time-out for each of its phases, so the rounds count.
        time_outs: set[int] = set()
        is_counting = self._manner.counts_election
        while self.phases < phases and kernel.events < last_event and not self.is_over:
            if until_index and all(node.decided >= until_index for node in kernel.honest):
                return
            news = driver.news
            statements = len(driver.statements)
            if not self._go_on():
                if nudges == len(NUDGES) or len(time_outs) >= patience + spare:
                    return
                if self._nudge(NUDGES[nudges], is_first=not nudges):
                    time_outs.add(self._round())
                nudges += 1
            if len(driver.statements) > statements:
                is_counting = True
                if patience and goal.is_for_rival(driver.statements[-1]):
                    spare = max(spare, len(time_outs) + 1 - patience)
            if driver.news > news:
                nudges = 0
                if is_counting:
                    self.phases += 1

    def _round(self) -> int:
        """The highest round in which a member has said something."""
        return max(self._driver.rounds[process.name] for process in self._driver.members)

    def cut(self) -> list[Mail]:
        """Deliver the next phase to a few nodes only, and return all that is held back."""
        driver, choices = self._driver, self._choices
        if not driver.queue or self.is_over:
            return driver.hold_back()
        mails = driver.take_phase()
        receivers = list(driver.kernel.byzantine)
        # A phase that decides would not cut the scene, but end it like any other.
        if mails[0].message.kind not in driver.habits.deciding:
            honest = sorted({mail.receiver for mail in mails}.difference(receivers))
            receivers += choices.sample(honest, choices.pick(LAST_RECEIVERS))
        self._deliver([mail for mail in mails if mail.receiver in receivers])
        return [mail for mail in mails if mail.receiver not in receivers] + driver.hold_back()

    def _go_on(self) -> bool:
        """Take some steps that need no time to pass, and return whether there were any."""
        driver = self._driver
        if driver.kernel.has_mempool or not driver.queue:
            served = [driver.serve(process) for process in driver.members]
            if any(served):
                return True
        if driver.queue:
            self._deliver(self._disturbed(driver.take_phase()))
        elif self._votes:
            self._search.attacker.second(list(self._votes.values())[-SECONDED_VOTES:])
            self._votes = {}
        else:
            return False
        return True

    def _nudge(self, nudge: str, *, is_first: bool) -> bool:
        """Try to get the group moving, and return whether that took a time-out."""
        driver, search, manner = self._driver, self._search, self._manner
        if nudge != "time-out":
            # A node that has missed the favourite's round may need its votes to leave it.
            if self._keeper is not None:
                driver.release_current()
            search.time_outs.resend(insists=nudge == "insist")
        elif is_first and manner.forges and self._keeper and self._choices.chance(OTHER_FORGERIES):
            driver.queue += search.attacker.volunteer(Gain.ANSWER)
        elif is_first and manner.forges and search.attacker.answer_kinds:
            driver.queue += search.attacker.volunteer(Gain.DECISION)
        if is_first and manner.resends_first and not driver.queue:
            search.time_outs.resend(insists=False)
        if driver.queue:
            return False
        if manner.times_out_alone:
            return search.time_outs.at_one_member()
        return search.time_outs.together()

    # One phase

    def _disturbed(self, mails: list[Mail]) -> list[Mail]:
        """The messages of a phase that arrive, with any forgery in the place of a true one."""
        driver, manner, choices = self._driver, self._manner, self._choices
        first = mails[0].message
        if first.kind in driver.habits.chatter:
            return mails
        is_report = first.kind in driver.habits.reports
        by_sender = {mail.message.id: mail.message for mail in mails}
        has_one_sender = len(by_sender) == 1
        if manner.seconds:
            self._note_votes(list(by_sender.values()))
        if manner.skips and not is_report and choices.chance(SKIP):
            missed = choices.pick((driver.group, [choices.pick(driver.group)]))
            mails = [mail for mail in mails if mail.receiver not in missed]
        if manner.forges and first.is_labelled and (is_report or has_one_sender):
            # A proposal chooses the value, so its forgeries matter most.
            is_proposal = not is_report and driver.colours.holds_token(first)
            if is_proposal or choices.chance(OTHER_FORGERIES):
                mails = self._search.attacker.falsify(mails)
        if manner.seeks_decision and has_one_sender and driver.colour(first):
            self._deliver([mail for mail in mails if mail.receiver in driver.kernel.byzantine])
            mails = [mail for mail in mails if mail.receiver not in driver.kernel.byzantine]
            mails = self._search.attacker.volunteer(Gain.DECISION) or mails
        elif has_one_sender and not is_report:
            mails = [mail for mail in mails if not self._is_starved(mail.message)]
        return mails

    def _note_votes(self, messages: list[Message]) -> None:
        """Take the messages of a phase for votes if several honest nodes have sent one."""
        honest = [vote for vote in messages if vote.id not in self._driver.kernel.byzantine]
        if len(honest) > 1:
            for vote in honest:
                if not self._goal.favours(vote):
                    self._votes[self._driver.colours.statement(vote)] = vote

    def _is_starved(self, message: Message) -> bool:
        """Whether a message is a broadcast for the favourite, beyond the depth of its round."""
        depth = self._manner.favourite_depth
        is_broadcast = message.is_labelled and len(message.to) > 1
        if depth is None or not is_broadcast or not self._goal.favours(message):
            return False
        passed = self._passed[message.round]
        if len(passed) < depth:
            passed.add(message.kind)
        return message.kind not in passed

    def _deliver(self, mails: list[Mail]) -> None:
        """Deliver the messages of one phase, receiver by receiver."""
        driver, goal, choices = self._driver, self._goal, self._choices
        inboxes: dict[str, list[Mail]] = defaultdict(list)
        # A quorum should know as little of the favourite as it can.
        for mail in sorted(
            mails, key=lambda new: bool(driver.colour(new.message) & goal.favourite)
        ):
            inboxes[mail.receiver].append(mail)
        receivers = choices.shuffled(list(inboxes))
        if goal.keeper is None and goal.favourite:
            # The first to decide should be a node that the earlier value can do without.
            receivers.sort(key=lambda id_: driver.support(id_, goal.favourite))
        shunned = ""
        if self._manner.scatters and choices.chance(SHUN):
            shunned = choices.pick(driver.kernel.ids)
        for id_ in receivers:
            process = driver.acting[id_]
            if process.instance is None or self.is_over:
                continue
            if self._manner.scatters:
                self._receive_quorum(process, inboxes[id_], shunned)
            else:
                self._receive(process, inboxes[id_])

    def _receive_quorum(self, process: Process, inbox: list[Mail], shunned: str) -> None:
        """Let a node hear a random quorum of a phase. If it waits for more, it may time out."""
        driver, choices = self._driver, self._choices
        quorum = driver.kernel.judge.committee.quorum
        senders = choices.shuffled(sorted({mail.message.id for mail in inbox} - {process.id}))
        senders.sort(key=lambda id_: id_ == shunned)
        heard = process.id, *senders[: quorum - 1]
        news = driver.news
        self._receive(process, [mail for mail in inbox if mail.message.id in heard])
        is_waiting = len(senders) >= quorum and driver.news == news and not process.is_byzantine
        if is_waiting and not self.is_over and choices.chance(IMPATIENT):
            self._search.time_outs.at(process)

    def _receive(self, process: Process, inbox: list[Mail]) -> None:
        if not inbox:
            return
        self._search.lapses.before_delivery(process, inbox)
        for mail in inbox:
            if self.is_over:
                return
            decided = process.decided
            self._driver.deliver(mail)
            if process.decided > decided:
                self._goal.note_decision(process, mail.message)
