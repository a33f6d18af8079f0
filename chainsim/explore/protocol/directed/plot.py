"""Chooses the scenes of one directed run."""

from __future__ import annotations

from typing import Final, NamedTuple

from chainsim.explore.protocol.directed.choices import Choices
from chainsim.explore.protocol.directed.driver import Driver
from chainsim.explore.protocol.directed.habits import MAX_PHASES, Habits
from chainsim.explore.protocol.directed.scene import Manner, Scene, Search
from chainsim.explore.protocol.directed.transit import Mail
from chainsim.explore.protocol.directed.tryout import Gain
from chainsim.explore.protocol.moves import TWINS
from chainsim.protocol_run.kernel import Kernel
from chainsim.protocol_run.process import Process
from chainsim.protocol_run.trial import image_of
from scenarios.faults.byzantine import ALTER

ENDLESS: Final = 10**6
"""More phases, rounds or indexes than any run has."""
SHORT_PATIENCE: Final = 3
"""The rounds of a scene in which the attacker need not get its turn as the leader."""
ELECTION_PHASES: Final = 4
"""The phases that a change of the leader usually takes at most."""
MAX_BACKLOG: Final = 60
"""The number of the newest held-back messages from which a scene's backlog comes."""

# Runs
FORGING: Final = 60
ASKING: Final = 30
SEEKING_DECISION: Final = 20
"""The runs with an attacker in which it forges. Of those, the ones in which it asks the keeper, and
the ones in which it tries to make a node decide too early."""
WARM_UP: Final = 15
"""The runs that first decide an index or two without faults."""
SCATTERED: Final = 12
"""The runs that begin with a scene in which each node hears another quorum in every phase."""
CUTS_BEFORE: Final = (0, 0, 1, 1, 1, 1, 2, 2, 3)
"""The number of scenes that are cut before the secret. Most known attacks have one or two."""
CUTS_AFTER: Final = {True: (0, 0, 0, 0, 1, 2), False: (0, 0, 1, 1, 2)}
"""The number after the secret, with and without an attacker, which needs fewer rounds."""
RESUME: Final = 30
COMPLETE: Final = 80
"""The odds that a scene which was cut goes on: in the place of a new one, and after the secret."""

# Scenes
EARLY_FORGING: Final = 50
"""The scenes before the secret in which a forging attacker forges. Afterwards it always does."""
VOLUNTEER: Final = 35
REWIND: Final = 60
"""The scenes that begin with a forgery of any kind, and those that begin with a rewind."""
FAVOURITE_DEPTHS: Final = {False: (0, None), True: (0, 0, 0, 1, 1, 2, None)}
"""The depths before and after the secret. Some attacks need a newer certificate for the secret."""
SKIPPING: Final = 50
RESENDS_FIRST: Final = 20
EARLY_CUT: Final = 25
USUAL_TIME_OUT: Final = 85
"""The scenes in which a Byzantine protocol's nodes time out together, and another's one by one."""

# Groups
IGNORANT: Final = 70
"""The groups that consist of the nodes that know least of the favourite."""
OUTSIDER: Final = 15
"""The odds that a group does without a Byzantine node."""
WITH_KEEPER: Final = {True: 8, False: 25}
"""The groups that include the keeper, with and without an attacker. Where a new leader takes
over a log, the keeper's own can lose to a shorter one."""
EVERYONE: Final = 8
MINORITY: Final = 6
"""The groups of all validators, and those one below a quorum, as a flawed quorum may be."""
BACKLOG: Final = 70
RIVAL_BACKLOG: Final = {False: 70, True: 90}
"""The groups that get held-back messages. Of those, before and after the secret, the ones that get
none for the favourite."""


class Paused(NamedTuple):
    """A scene that was cut, and can go on later."""

    group: list[str]
    acting: dict[str, Process]
    mails: list[Mail]


def learn_depth(kernel: Kernel, habits: Habits, choices: Choices) -> None:
    """Run a kernel that has started without faults, and note how far away its first decision is."""
    driver = Driver(kernel, habits)
    scene = Scene(Search(driver, choices), Manner())
    scene.play(MAX_PHASES, patience=len(kernel.ids))
    proposals = [message for message in kernel.sent if driver.colour(message)]
    habits.decides = bool(kernel.log)
    habits.allows_trials = image_of(kernel.honest[0]) is not None
    habits.phases = max(1, scene.phases - 1)  # the decision itself has counted as one
    if habits.decides and proposals:
        before = [message for message in proposals if message.step < len(kernel.taken) - 1]
        habits.rounds = max(1, len({message.round for message in before}))
        habits.usual = frozenset(message.kind for message in before)
        habits.reports.difference_update(habits.usual)
        habits.first_proposer = proposals[0].id


class Plot:
    """Makes one directed run on a kernel that has started."""

    def __init__(
        self, kernel: Kernel, habits: Habits, allowed: frozenset[str], choices: Choices
    ) -> None:
        self._kernel: Final = kernel
        self._allowed: Final = allowed
        self._choices: Final = choices
        self._driver: Final = Driver(kernel, habits)
        self._search: Final = Search(self._driver, choices)
        self._goal: Final = self._search.goal
        self._seconds: Final = bool(kernel.byzantine) and ALTER in allowed
        self._forges: Final = self._seconds and choices.chance(FORGING)
        self._seeks_decision: Final = self._forges and choices.chance(SEEKING_DECISION)
        self._paused: Final[list[Paused]] = []

    def run(self) -> None:
        """Take steps until a check fails, or the run can't lead to a fork any more."""
        if self._forges and self._choices.chance(ASKING):
            self._search.attacker.prepare_questions()
        # A forgery needs a model, and only a decision shows the attacker every usual message.
        if self._seeks_decision or self._choices.chance(WARM_UP):
            self._warm_up()
        self._search.lapses.begin(self._allowed)
        self._reach_secret()
        if self._goal.keeper is not None:
            self._seek_rival(self._goal.keeper)

    def _warm_up(self) -> None:
        self._goal.begin_at(ENDLESS)
        until_index = self._driver.last_index = self._choices.pick((1, 1, 1, 2))
        Scene(self._search, Manner()).play(ENDLESS, len(self._kernel.ids), until_index)
        self._goal.begin_at(len(self._kernel.log) + 1)

    def _reach_secret(self) -> None:
        choices = self._choices
        depth = self._driver.habits.phases
        if choices.chance(SCATTERED):
            # An indirect decision takes twice the rounds of a direct one, and fetching adds phases.
            self._play(Manner(scatters=True), choices.between(1, 3 * depth), ENDLESS)
        cuts = 0 if self._seeks_decision else choices.pick(CUTS_BEFORE)
        lengths = [choices.between(1, depth) for _ in range(cuts)]
        for phases in (*lengths, ENDLESS, ENDLESS):  # the first group may be unable to decide
            if self._goal.keeper is None:
                self._next_scene(phases)

    def _seek_rival(self, keeper: Process) -> None:
        choices = self._choices
        self._search.attacker.ask(keeper)
        self._search.lapses.after_secret()
        # A scene that was cut may still complete its own value.
        others = [id_ for id_ in self._kernel.ids if id_ != keeper.id]
        for paused in self._paused[:-1]:
            if not self._goal.is_over and choices.chance(COMPLETE):
                self._resume(paused._replace(group=others))
                self._play(Manner(seconds=self._seconds), ENDLESS, patience=0)
        for _ in range(choices.pick(CUTS_AFTER[bool(self._kernel.byzantine)])):
            self._next_scene(choices.between(1, self._driver.habits.phases))
        self._next_scene(ENDLESS)

    def _next_scene(self, phases: int) -> None:
        choices, goal = self._choices, self._goal
        if goal.is_over:
            return
        goal.choose_favourite()
        manner = self._draw_manner()
        if manner.counts_election:
            phases += choices.between(0, ELECTION_PHASES)
        earlier = [paused for paused in self._paused[:-1] if paused.mails]
        if earlier and goal.keeper is None and choices.chance(RESUME):
            paused = choices.pick(earlier)
            self._paused.remove(paused)
            self._resume(paused)
        else:
            self._choose_group()
            self._choose_backlog()
            self._prepare_attack(manner)
        # Where the favourite makes no progress, a few leaders show whether a rival does.
        shuns_favourite = goal.keeper is not None or (
            manner.favourite_depth == 0 and goal.favourite
        )
        is_brief = shuns_favourite and not manner.forges
        self._play(manner, phases, SHORT_PATIENCE if is_brief else len(self._kernel.ids) + 1)

    def _draw_manner(self) -> Manner:
        choices = self._choices
        has_secret = self._goal.keeper is not None
        is_byzantine = self._kernel.program.greeting.fault_model == "byzantine"
        may_forge = self._forges and bool(self._goal.favourite)
        return Manner(
            forges=may_forge and (has_secret or choices.chance(EARLY_FORGING)),
            seconds=self._seconds,
            seeks_decision=self._seeks_decision and not has_secret,
            favourite_depth=choices.pick(FAVOURITE_DEPTHS[has_secret]),
            counts_election=choices.chance(EARLY_CUT),
            skips=choices.chance(SKIPPING),
            times_out_alone=choices.chance(USUAL_TIME_OUT) != is_byzantine,
            resends_first=choices.chance(RESENDS_FIRST),
        )

    def _play(self, manner: Manner, phases: int, patience: int) -> None:
        driver = self._driver
        scene = Scene(self._search, manner)
        scene.play(phases, patience)
        self._paused.append(Paused(driver.group, dict(driver.acting), scene.cut()))

    def _resume(self, paused: Paused) -> None:
        """Let a scene go on, with all that has been held back of its last rounds."""
        driver = self._driver
        driver.group = paused.group
        driver.acting.update(paused.acting)
        rounds = {mail.message.round for mail in paused.mails}
        for mail in driver.held_back:
            is_due = mail.message.round in rounds and mail.receiver in driver.group
            if is_due and not self._goal.favours(mail.message):
                driver.queue.append(mail)

    def _choose_group(self) -> None:
        """Mostly choose a quorum with the Byzantine nodes, and without the keeper."""
        choices, kernel, goal = self._choices, self._kernel, self._goal
        ids = choices.shuffled(kernel.ids)
        if choices.chance(IGNORANT):
            ids.sort(key=lambda id_: self._driver.support(id_, goal.favourite))
        ids.sort(key=lambda id_: id_ not in kernel.byzantine or choices.chance(OUTSIDER))
        if goal.keeper is not None:
            ids.remove(goal.keeper.id)
            is_included = choices.chance(WITH_KEEPER[bool(kernel.byzantine)])
            ids.insert(0 if is_included else len(ids), goal.keeper.id)
        size = kernel.judge.committee.quorum
        if choices.chance(EVERYONE):
            size = len(ids)
        elif size > 2 and choices.chance(MINORITY):
            size -= 1
        self._driver.group = sorted(ids[:size], key=kernel.ids.index)

    def _choose_backlog(self) -> None:
        """Let some of the messages arrive that have been held back."""
        driver, goal, choices = self._driver, self._goal, self._choices
        mails = list(driver.held_back)[-MAX_BACKLOG:]
        if not self._paused:
            mails = driver.hold_back()  # the messages of the boots, or of the warm-up
        elif not choices.chance(BACKLOG):
            mails = []
            driver.reset_links()
        elif choices.chance(RIVAL_BACKLOG[goal.keeper is not None]):
            mails = [mail for mail in mails if not driver.colour(mail.message) & goal.favourite]
        for mail in mails:
            if mail.receiver in driver.group and mail.message.kind not in driver.habits.chatter:
                driver.queue.append(mail)

    def _prepare_attack(self, manner: Manner) -> None:
        driver, goal, attacker = self._driver, self._goal, self._search.attacker
        if TWINS in self._allowed and goal.favourite:
            for process in driver.members:
                # A node that has decided has gone on to the next index, and helps no rival.
                has_decided = process.decided >= goal.index
                if process.is_byzantine and (has_decided or self._choices.chance(REWIND)):
                    attacker.rewind(process.id)
        if manner.forges and self._choices.chance(VOLUNTEER):
            driver.queue += attacker.volunteer(Gain.ANSWER)
