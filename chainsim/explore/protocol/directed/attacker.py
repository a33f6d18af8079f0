"""Controls the Byzantine validators in a *directed run*, which steers a protocol towards a fork.

The run tries to replace the *incumbent* (the value that is decided, or leading) by a *rival* value.
The *group* is the validators that can currently exchange messages. A *phase* is the set of messages
that share an index, a round and a kind. Each Byzantine validator runs the honest code,
and the attacker adds three moves:

- It *forges* a message by changing a genuine one, the *template*. It first delivers the forgery to
  a copy of the receiver (a *trial*), and sends it only if that shows a ``Gain`` for the attack.
  The sender's own code gets the forgery too, and so continues from it.
- It *echoes* honest votes in its own name, so that the group of each partition has its vote.
- It switches to a *twin*: a second process with the same identity, which boots with an empty disk
  and gets the earlier messages again, except those for the incumbent.
"""

from collections.abc import Callable
from functools import partial
from typing import Any, Final

import msgspec

from chainsim.explore.protocol.directed.choices import Choices
from chainsim.explore.protocol.directed.driver import Driver
from chainsim.explore.protocol.directed.forgeries import Forgeries
from chainsim.explore.protocol.directed.forgery_trials import ForgeryTrials, Gain
from chainsim.explore.protocol.directed.goal import ForkGoal
from chainsim.explore.protocol.directed.message_pool import Envelope, Phase, phase_of
from chainsim.explore.protocol.directed.value_tracking import Statement
from chainsim.users_protocols.protocol_run.messages import Message
from chainsim.users_protocols.protocol_run.process import Process
from chainsim.users_protocols.protocol_run.trial import snapshot_node
from consensus.types import TWIN

MAX_CANDIDATES: Final = 16
"""Maximum number of forgeries tried in one attempt. Attempts to cause a decision are frequent, so
they get half as many."""
DRAW_EVENTS: Final = 3
"""Drawing a forgery takes about as long as this many events, and counts so in the run's budget."""
KEEP_RIVAL_PERCENT: Final = 70
"""The chance of leaving a genuine message for a rival unchanged, as it already serves the goal."""
OTHER_TEMPLATE_PERCENT: Final = 25
"""The chance of forging from an earlier message of the same kind, which tests for replay bugs."""
ANY_KIND_PERCENT: Final = 15
"""The chance that an unprompted forgery may be of any kind, not only of one that names a round."""
DECIDING_KIND_PERCENT: Final = 30
"""The chance that an unprompted forgery is of a kind that makes nodes decide."""
CURRENT_ROUND_PERCENT: Final = 60
"""The chance that an unprompted forgery is for a current round; nodes often ignore other rounds."""
CHANGES: Final = {"genuine": (1, 1, 1, 2), "replayed": (0, 0, 1), "unprompted": (0, 1, 1, 1, 2)}
"""The possible numbers of changes to a template, by its origin. They are small because each change
may get the message refused. A replayed message can do harm without any."""

Draw = Callable[[Forgeries], tuple[Message, Any]]
"""Returns a genuine message as the template, and the JSON value of a forgery made from it."""


class Attacker:
    """Acts for all Byzantine validators of a run."""

    def __init__(self, driver: Driver, goal: ForkGoal, choices: Choices) -> None:
        self._driver: Final = driver
        self._goal: Final = goal
        self._choices: Final = choices
        self._forgeries: Final = {
            id_: Forgeries(driver, goal, driver.active[id_], choices)
            for id_ in driver.kernel.byzantine
        }
        self._forged_phases: Final[set[tuple[str, Phase]]] = set()
        self._echoed: Final[set[tuple[str, Statement]]] = set()
        self._catch_up_requests: list[Message] = []
        """The requests for missed decisions that the Byzantine nodes made at the run's start."""
        self.catch_up_kinds: Final[set[str]] = set()
        """The kinds of message with which the first node to decide answered those requests."""

    # Catch-up messages

    def prepare_catch_up(self) -> None:
        """Make the Byzantine nodes ask for missed decisions while their logs are still empty. The
        requests are kept for ``request_catch_up``."""
        kernel = self._driver.kernel
        start = len(kernel.sent)
        for id_ in kernel.byzantine:
            self._driver.poll(self._driver.active[id_])
        self._catch_up_requests = kernel.sent[start:]

    def request_catch_up(self, first_decider: Process) -> None:
        """Let the first decider answer the prepared requests. Protocols often check catch-up
        messages less well than others, and a forgery needs one as its template."""
        driver = self._driver
        for request in self._catch_up_requests:
            start = len(driver.kernel.sent)
            driver.deliver(Envelope(request, first_decider.id))
            for answer in driver.kernel.sent[start:]:
                if request.id in answer.to:
                    self.catch_up_kinds.add(answer.kind)
                    driver.deliver(Envelope(answer, request.id))
        driver.hold_back()

    # Twins and echoed votes

    def switch_to_twin(self, id_: str) -> None:
        """Activate a validator's other process, as if the incumbent had never been proposed."""
        driver, goal = self._driver, self._goal
        other = id_ + TWIN if driver.active[id_].name == id_ else id_
        process = driver.active[id_] = driver.kernel.processes[other]
        heard: dict[tuple[str, Statement], Message] = {}  # without resends
        for message in driver.kernel.known[id_]:
            if id_ in message.to and not driver.is_gossip(message):
                heard.setdefault((message.id, driver.tracker.statement(message)), message)
        start = len(driver.queue)
        driver.restart(process, amnesia=True)
        for message in heard.values():
            if goal.supports_incumbent(message):
                continue
            # The twin makes its own proposals and votes, and must not adopt the other process's.
            is_open = not goal.is_settled(driver.values_of(message))
            if message.id == id_ and is_open and not driver.is_view_change(message):
                continue
            driver.deliver(Envelope(message, id_))
            driver.offer_token(process)
        # Most of the twin's answers are stale. Queue only those that can still have an effect.
        for envelope in driver.hold_back(start):
            is_current = envelope.message.round >= driver.rounds[other]
            is_for_rival = goal.is_rival(driver.values_of(envelope.message))
            if is_current or is_for_rival or envelope.receiver == id_:
                driver.queue.append(envelope)

    def echo_votes(self, votes: list[Message]) -> None:
        """Repeat honest votes in the name of each Byzantine member that has heard them."""
        driver = self._driver
        for sender in driver.members:
            for vote in votes:
                statement = driver.tracker.statement(vote)
                is_new = (sender.id, statement) not in self._echoed
                is_known = vote in driver.kernel.known.get(sender.id, ())
                if is_new and is_known and statement not in driver.statements_by[sender.name]:
                    self._echoed.add((sender.id, statement))
                    content = driver.lies.in_own_name(sender, vote).data.decode()
                    driver.lies.tell_content(sender, vote, content)
                    driver.collect()

    # Forging

    def forge_in_phase(self, envelopes: list[Envelope]) -> list[Envelope]:
        """Return the envelopes of a phase. If a Byzantine node sent one of its messages, replace
        that with a forgery which helps a rival, if one is found."""
        driver = self._driver
        ours = [
            envelope.message for envelope in envelopes if envelope.message.id in self._forgeries
        ]
        if not ours or ours[0].is_lie or (ours[0].id, phase_of(ours[0])) in self._forged_phases:
            return envelopes
        genuine = ours[0]
        self._forged_phases.add((genuine.id, phase_of(genuine)))
        is_for_rival = self._goal.is_rival(driver.values_of(genuine))
        if is_for_rival and self._choices.chance(KEEP_RIVAL_PERCENT):
            return envelopes
        rest = [envelope for envelope in envelopes if envelope.message is not genuine]
        receivers = [envelope.receiver for envelope in envelopes if envelope.message is genuine]
        for receiver in self._targets(receivers):
            image = snapshot_node(receiver)  # a snapshot, from which the trials make their copies
            if image is None:
                break
            others = [envelope.message for envelope in rest if envelope.receiver == receiver.id]
            trials = ForgeryTrials(driver, self._goal, receiver, image, others)
            if trials.record_baseline(genuine):
                draw = partial(self._draw_variant, genuine)
                forged = self._forge(trials, driver.active[genuine.id], draw, Gain.RIVAL)
                return forged + rest if forged else envelopes
        return envelopes

    def forge_unprompted(self, min_gain: Gain) -> list[Envelope]:
        """Forge a message of any kind, which the honest code has no reason to send. Return its
        envelopes for the group; none if no forgery reaches ``min_gain``."""
        driver = self._driver
        targets = self._targets(driver.group)
        image = snapshot_node(targets[0]) if targets else None
        if image is None:
            return []
        sender = driver.active[self._choices.pick(driver.kernel.byzantine)]
        trials = ForgeryTrials(driver, self._goal, targets[0], image, [])
        draw = partial(self._draw_any, targets[0], min_gain)
        return self._forge(trials, sender, draw, min_gain)

    def _targets(self, ids: list[str]) -> list[Process]:
        """The honest, undecided members among ``ids``. The strongest supporters of the incumbent
        come first, since they are the hardest to convince."""
        driver, goal = self._driver, self._goal
        members = [driver.active[id_] for id_ in self._choices.shuffled(ids) if id_ in driver.group]
        targets = [node for node in members if not node.is_byzantine and node.decided < goal.index]
        values = goal.incumbent or driver.latest_values
        return sorted(targets, key=lambda node: -driver.support(node.name, values))

    def _forge(
        self, trials: ForgeryTrials, sender: Process, draw: Draw, min_gain: Gain
    ) -> list[Envelope]:
        """Try forgeries, send the best one, and return its envelopes for the group."""
        driver = self._driver
        forgeries = self._forgeries[sender.id]
        forgeries.learn()
        if not forgeries.templates or driver.has_ended:
            return []
        tried: set[bytes] = set()
        gaining: list[tuple[Gain, Message, bytes]] = []
        for _ in range(MAX_CANDIDATES // 2 if min_gain == Gain.DECISION else MAX_CANDIDATES):
            template, document = draw(forgeries)
            data = msgspec.json.encode(document)
            driver.kernel.trial_events += DRAW_EVENTS
            is_genuine = template.id == sender.id and data == driver.lies.read(template).data
            if data in tried or is_genuine or not driver.lies.can_sign(sender, document):
                continue
            tried.add(data)
            forged = driver.lies.false_message(sender, template, data, document)
            gain = Gain.NOTHING if forged is None else trials.gain_of(forged)
            if gain >= min_gain:
                gaining.append((gain, template, data))
                if gain >= Gain.RIVAL:
                    break
        # The search stopped at a good forgery, so the last candidate is the best.
        for gain, template, data in reversed(gaining):
            if forged := driver.lies.tell_content(sender, template, data.decode()):
                driver.take_sent()
                driver.held_back.update(dict.fromkeys(Envelope(forged, id_) for id_ in forged.to))
                # A forged decision goes only to the node on which it was tried. Any other forgery
                # goes to the whole group, because a rival needs all of their votes.
                receivers = [trials.receiver.id] if gain == Gain.DECISION else driver.group
                return [Envelope(forged, id_) for id_ in receivers]
        return []

    def _draw_variant(self, genuine: Message, forgeries: Forgeries) -> tuple[Message, Any]:
        """Draw a forgery of the kind and for the round of a genuine message."""
        choices = self._choices
        template = genuine
        changes = choices.pick(CHANGES["genuine"])
        if forgeries.templates.get(genuine.kind) and choices.chance(OTHER_TEMPLATE_PERCENT):
            template = choices.pick(forgeries.templates[genuine.kind])
            changes = choices.pick(CHANGES["replayed"])
        return template, forgeries.draw(template, genuine.round, changes, keeps_round=True)

    def _draw_any(
        self, target: Process, min_gain: Gain, forgeries: Forgeries
    ) -> tuple[Message, Any]:
        """Draw a forgery of any kind."""
        driver, choices = self._driver, self._choices
        kinds = list(forgeries.templates)
        labelled = [kind for kind in kinds if forgeries.templates[kind][0].is_labelled]
        if labelled and not choices.chance(ANY_KIND_PERCENT):
            kinds = labelled
        deciding_kinds = driver.profile.deciding_kinds | self.catch_up_kinds
        deciding = [kind for kind in kinds if kind in deciding_kinds]
        if deciding and (min_gain == Gain.DECISION or choices.chance(DECIDING_KIND_PERCENT)):
            kinds = deciding
        templates = forgeries.templates[choices.pick(kinds)]
        template = choices.best_of(templates, 2, lambda message: message.step)  # prefer newer ones
        round_ = driver.rounds[choices.pick(driver.members).name]
        if min_gain != Gain.DECISION and not choices.chance(CURRENT_ROUND_PERCENT):
            round_ = choices.pick((driver.rounds[target.name] + 1, template.round))
        changes = choices.pick(CHANGES["unprompted"])
        return template, forgeries.draw(template, round_, changes, keeps_round=False)
