"""The moves of the Byzantine validators in a directed run.

A Byzantine validator runs the honest code, and the attacker adds three things. It tries forgeries
on a copy of their receiver, and sends one only if that copy then helps a rival. It *seconds* the
votes of honest nodes, so that each side of a split has its vote. And it *rewinds*: its twin boots
empty, and hears all that doesn't speak for the favourite. Its own code gets each forgery too, and
so follows it up.
"""

from __future__ import annotations

from collections.abc import Callable
from functools import partial
from typing import Any, Final

import msgspec

from chainsim.explore.protocol.directed.choices import Choices
from chainsim.explore.protocol.directed.colours import Statement
from chainsim.explore.protocol.directed.driver import Driver
from chainsim.explore.protocol.directed.forgeries import Forgeries
from chainsim.explore.protocol.directed.goal import Goal
from chainsim.explore.protocol.directed.transit import Mail, Phase, phase_of
from chainsim.explore.protocol.directed.tryout import Gain, Tryout
from chainsim.protocol_run.messages import Message
from chainsim.protocol_run.process import Process
from chainsim.protocol_run.trial import image_of
from scenarios.schedule_spec import TWIN

TRIES: Final = 16
"""The forgeries of one tryout; half as many if only a decision counts, as those are frequent."""
DRAW_EVENTS: Final = 3
"""The events that cost about as much as drawing one forgery."""
RIVAL_STAYS: Final = 70
"""The odds of leaving a true message alone that already speaks for a rival."""
OTHER_MODEL: Final = 25
"""The forgeries of a true message that start from another message of its kind."""
ANY_KIND: Final = 15
DECIDING_KIND: Final = 30
CURRENT_ROUND: Final = 60
"""Of the forgeries without a true message: those that may be of a kind without a round, those of a
kind that makes nodes decide, and those for the round of a member of the group."""

Draw = Callable[[Forgeries], tuple[Message, Any]]
"""Returns a model, and the JSON value of a forgery of it."""


class Attacker:
    """Acts for all Byzantine validators of a run."""

    def __init__(self, driver: Driver, goal: Goal, choices: Choices) -> None:
        self._driver: Final = driver
        self._goal: Final = goal
        self._choices: Final = choices
        self._forgeries: Final = {
            id_: Forgeries(driver, goal, driver.acting[id_], choices)
            for id_ in driver.kernel.byzantine
        }
        self._falsified: Final[set[tuple[str, Phase]]] = set()
        self._seconded: Final[set[tuple[str, Statement]]] = set()
        self._questions: list[Message] = []
        """The polls that the Byzantine nodes have made at the start."""
        self.answer_kinds: Final[set[str]] = set()
        """The kinds of message with which the keeper has answered those polls."""

    # Asking for the secret

    def prepare_questions(self) -> None:
        """Let the Byzantine nodes poll while they know nothing, and keep the polls for ``ask``."""
        kernel = self._driver.kernel
        start = len(kernel.sent)
        for id_ in kernel.byzantine:
            self._driver.poll(self._driver.acting[id_])
        self._questions = kernel.sent[start:]

    def ask(self, keeper: Process) -> None:
        """Let the keeper answer those polls. Messages that help a node to catch up are often
        checked less well than others, and a forgery needs one as its model."""
        driver = self._driver
        for question in self._questions:
            start = len(driver.kernel.sent)
            driver.deliver(Mail(question, keeper.id))
            for answer in driver.kernel.sent[start:]:
                if question.id in answer.to:
                    self.answer_kinds.add(answer.kind)
                    driver.deliver(Mail(answer, question.id))
        driver.hold_back()

    # Rewinding and seconding

    def rewind(self, id_: str) -> None:
        """Let the other copy of a validator act, as if the favourite had never been proposed."""
        driver, goal = self._driver, self._goal
        other = id_ + TWIN if driver.acting[id_].name == id_ else id_
        process = driver.acting[id_] = driver.kernel.processes[other]
        heard: dict[tuple[str, Statement], Message] = {}  # without resends
        for message in driver.kernel.known[id_]:
            if id_ in message.to and message.kind not in driver.habits.chatter:
                heard.setdefault((message.id, driver.colours.statement(message)), message)
        start = len(driver.queue)
        driver.restart(process, amnesia=True)
        for message in heard.values():
            if goal.favours(message):
                continue
            # The copy makes proposals and votes of its own, and must not adopt its twin's.
            is_open = not goal.is_settled(driver.colour(message))
            if message.id == id_ and is_open and message.kind not in driver.habits.reports:
                continue
            driver.deliver(Mail(message, id_))
            driver.serve(process)
        # Most of what it has said again is old. Its messages to itself and its new values are not.
        for mail in driver.hold_back(start):
            is_current = mail.message.round >= driver.rounds[other]
            if is_current or mail.receiver == id_ or goal.is_rival(driver.colour(mail.message)):
                driver.queue.append(mail)

    def second(self, votes: list[Message]) -> None:
        """Repeat honest votes in the name of each Byzantine member that has heard them."""
        driver = self._driver
        for sender in driver.members:
            for vote in votes:
                statement = driver.colours.statement(vote)
                is_new = (sender.id, statement) not in self._seconded
                is_known = vote in driver.kernel.known.get(sender.id, ())
                if is_new and is_known and statement not in driver.said[sender.name]:
                    self._seconded.add((sender.id, statement))
                    content = driver.lies.in_own_name(sender, vote).data.decode()
                    driver.lies.tell_content(sender, vote, content)
                    driver.collect()

    # Forging

    def falsify(self, mails: list[Mail]) -> list[Mail]:
        """Put a forgery in the place of a Byzantine node's message of a phase, if one gains."""
        driver = self._driver
        own = [mail.message for mail in mails if mail.message.id in self._forgeries]
        if not own or own[0].is_lie or (own[0].id, phase_of(own[0])) in self._falsified:
            return mails
        true = own[0]
        self._falsified.add((true.id, phase_of(true)))
        if self._goal.is_rival(driver.colour(true)) and self._choices.chance(RIVAL_STAYS):
            return mails
        rest = [mail for mail in mails if mail.message is not true]
        for receiver in self._targets([mail.receiver for mail in mails if mail.message is true]):
            image = image_of(receiver)
            if image is None:
                break
            others = [mail.message for mail in rest if mail.receiver == receiver.id]
            tryout = Tryout(driver, self._goal, receiver, image, others)
            if tryout.note_usual(true):
                draw = partial(self._draw_variant, true)
                false = self._forge(tryout, driver.acting[true.id], draw, Gain.RIVAL)
                return false + rest if false else mails
        return mails

    def volunteer(self, least: Gain) -> list[Mail]:
        """Make a forgery of any kind, which the honest code has no reason to send. Return its
        copies for the group; none if no forgery has at least this gain."""
        driver = self._driver
        targets = self._targets(driver.group)
        image = image_of(targets[0]) if targets else None
        if image is None:
            return []
        sender = driver.acting[self._choices.pick(driver.kernel.byzantine)]
        tryout = Tryout(driver, self._goal, targets[0], image, [])
        return self._forge(tryout, sender, partial(self._draw_any, targets[0], least), least)

    def _targets(self, ids: list[str]) -> list[Process]:
        """The honest members among some validators that have not decided. Those come first that
        have spoken most for the favourite, since they are the hardest to convince."""
        driver, goal = self._driver, self._goal
        members = [driver.acting[id_] for id_ in self._choices.shuffled(ids) if id_ in driver.group]
        targets = [node for node in members if not node.is_byzantine and node.decided < goal.index]
        colour = goal.favourite or driver.latest_colour
        return sorted(targets, key=lambda node: -driver.support(node.name, colour))

    def _forge(self, tryout: Tryout, sender: Process, draw: Draw, least: Gain) -> list[Mail]:
        """Try forgeries, take the step of the best one, and return its copies for the group."""
        driver = self._driver
        forgeries = self._forgeries[sender.id]
        forgeries.learn()
        if not forgeries.models or driver.has_ended:
            return []
        tried: set[bytes] = set()
        gaining: list[tuple[Gain, Message, bytes]] = []
        for _ in range(TRIES // 2 if least == Gain.DECISION else TRIES):
            model, document = draw(forgeries)
            data = msgspec.json.encode(document)
            driver.kernel.trial_events += DRAW_EVENTS
            is_true = model.id == sender.id and data == driver.lies.read(model).data
            if data in tried or is_true or not driver.lies.can_sign(sender, document):
                continue
            tried.add(data)
            false = driver.lies.false_message(sender, model, data, document)
            gain = Gain.NOTHING if false is None else tryout.gain_of(false)
            if gain >= least:
                gaining.append((gain, model, data))
                if gain >= Gain.RIVAL:
                    break
        for gain, model, data in reversed(gaining):
            if false := driver.lies.tell_content(sender, model, data.decode()):
                driver.take_sent()
                driver.held_back.update(dict.fromkeys(Mail(false, id_) for id_ in false.to))
                # A decision must stay secret, but a rival needs every vote.
                receivers = [tryout.receiver.id] if gain == Gain.DECISION else driver.group
                return [Mail(false, id_) for id_ in receivers]
        return []

    def _draw_variant(self, true: Message, forgeries: Forgeries) -> tuple[Message, Any]:
        """Draw a forgery of the kind and for the round of a true message."""
        choices = self._choices
        model = true
        changes = choices.pick((1, 1, 1, 2))
        if forgeries.models.get(true.kind) and choices.chance(OTHER_MODEL):
            model = choices.pick(forgeries.models[true.kind])
            changes = choices.pick((0, 0, 1))  # its own values are a change already
        return model, forgeries.draw(model, true.round, changes, keeps_round=True)

    def _draw_any(self, target: Process, least: Gain, forgeries: Forgeries) -> tuple[Message, Any]:
        """Draw a forgery of any kind."""
        driver, choices = self._driver, self._choices
        kinds = list(forgeries.models)
        labelled = [kind for kind in kinds if forgeries.models[kind][0].is_labelled]
        if labelled and not choices.chance(ANY_KIND):
            kinds = labelled
        deciding = [kind for kind in kinds if kind in driver.habits.deciding | self.answer_kinds]
        if deciding and (least == Gain.DECISION or choices.chance(DECIDING_KIND)):
            kinds = deciding
        model = choices.best_of(forgeries.models[choices.pick(kinds)], 2, lambda new: new.step)
        round_ = driver.rounds[choices.pick(driver.members).name]
        if least != Gain.DECISION and not choices.chance(CURRENT_ROUND):
            round_ = choices.pick((driver.rounds[target.name] + 1, model.round))
        changes = choices.pick((0, 1, 1, 1, 2))
        return model, forgeries.draw(model, round_, changes, keeps_round=False)
