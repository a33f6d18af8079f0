"""Compares what a run says about its Byzantine validators with the messages in its trace.

A relation takes a ``Trial`` and the ``Messages`` of its run. It yields one entry for each case to
which it applies: an empty string if it holds there, or else what is wrong.
"""

import re
from collections import Counter, defaultdict
from collections.abc import Iterator
from typing import NamedTuple

from chainsim.report.wording.summary.lanes import fault_lanes
from chainsim.trace import records
from chainsim.trace.recorder import Recorder
from consensus.effects import Broadcast, Send
from consensus.encoding import encode
from consensus.messages import Message, NewView, Proposal, Request, Statement, Vote
from nodes.byzantine import BEHAVIOURS
from tests.own_attacks import SECOND_VOTE
from tests.properties.attacks import Trial, attack_market
from tests.properties.chain_relations import judge_chain
from tests.properties.fork_relations import Ledgers, judge_fork

SECOND = 1_000_000
CONFLICTING = {
    "accomplice": Vote,
    "collude": Statement,
    "equivocate": Proposal | NewView,
    "spend-twice": Statement,
}
"""The messages of which a behaviour's validator must have signed two for one step."""
WITHHOLDING = ("silent", "withhold")
FORGED = {
    "bad-block-time": ("pre-prepare", "proposal"),
    "bogus-checkpoint": ("checkpoint", "state-proof"),
    "bogus-new-view": ("new-view",),
    "bogus-state": ("state",),
    "bogus-view-change": ("view-change",),
    "conflicting-votes": ("prepare", "commit", "checkpoint"),
    "false-reply": ("reply",),
    "forge-payment": ("pre-prepare", "proposal"),
    "reorder-transactions": ("pre-prepare", "proposal"),
    "usurp-view": ("new-view",),
    "wrong-allotment": ("pre-prepare", "proposal"),
    "wrong-digest": ("pre-prepare", "proposal", "batch", "batch-reply", "certified-batch"),
}
"""The types of which it must have forged a message; for the other behaviours, any type will do."""


class Sending(NamedTuple):
    """A message to one receiver."""

    to: str
    type: str
    content: bytes


def _sendings(receivers: tuple[str, ...], message: Message) -> list[Sending]:
    content = encode(message)
    return [Sending(to, message.TYPE, content) for to in receivers]


def _types(kind: type[Message]) -> Iterator[str]:
    for subclass in kind.__subclasses__():
        yield getattr(subclass, "TYPE", "")
        yield from _types(subclass)


class Messages:
    """What the honest node inside each of some validators wanted to send, and what really left.
    It shares no code with the record of deeds."""

    def __init__(self, nodes: set[str]) -> None:
        self._nodes = nodes
        self.asked: dict[str, Counter[Sending]] = defaultdict(Counter)
        self.left: dict[str, Counter[Sending]] = defaultdict(Counter)
        self.of_twin: dict[str, set[Sending]] = defaultdict(set)
        self.unheard: dict[str, Counter[bytes]] = defaultdict(Counter)
        """How often each request or proposal arrived without reaching its honest node."""
        self.waited_us: dict[str, int] = defaultdict(int)
        """The longest time from the making of a proposal until it left."""
        self.conflicts: dict[str, list[tuple[int, Message]]] = defaultdict(list)
        """By signer, the messages that contradict its first for a step, with their times."""
        self.unasked_replies: set[str] = set()
        """The signers of the replies that no honest node wanted to send."""
        self._asked_us: dict[tuple[str, Sending], int] = {}
        self._first: dict[object, bytes] = {}

    def listen(self, recorder: Recorder) -> None:
        recorder.subscribe(records.Handled, self._on_handled)
        recorder.subscribe(records.Arrived, self._on_arrived)
        recorder.subscribe(records.Sent, self._on_sent, sorted(set(_types(Message))))

    def _on_arrived(self, record: records.Arrived) -> None:
        if record.node in self._nodes and isinstance(record.message, Request | Proposal):
            self.unheard[record.node][record.message.digest_bytes] += 1

    def _on_handled(self, record: records.Handled) -> None:
        if record.node not in self._nodes:
            return
        if isinstance(heard := getattr(record.event, "message", None), Request | Proposal):
            self.unheard[record.node][heard.digest_bytes] -= 1
        for effect in record.effects:
            if not isinstance(effect, Send | Broadcast):
                continue
            to = (effect.to,) if isinstance(effect, Send) else effect.to
            for sending in _sendings(to, effect.message):
                if record.is_twin:
                    self.of_twin[record.node].add(sending)
                else:
                    self.asked[record.node][sending] += 1
                    self._asked_us.setdefault((record.node, sending), record.at_us)

    def _on_sent(self, record: records.Sent) -> None:
        node, message = record.node, record.message
        if node not in self._nodes:
            return
        for sending in _sendings(record.to, message):
            self.left[node][sending] += 1
            if sending.type == "reply" and sending not in self.asked[node]:
                self.unasked_replies.add(message.sender)
            if isinstance(message, Proposal | NewView) and self.left[node][sending] == 1:
                waited_us = record.at_us - self._asked_us.get((node, sending), record.at_us)
                self.waited_us[node] = max(self.waited_us[node], waited_us)
        if isinstance(message, Statement | NewView):
            step = message.sender, message.TYPE, message.epoch, message.slot()
            content = encode(message) if isinstance(message, NewView) else message.digest
            if self._first.setdefault(step, content) != content:
                self.conflicts[message.sender].append((record.at_us, message))

    def conflicts_us(self, node: str, behaviour: str) -> list[int]:
        kinds = CONFLICTING[behaviour]
        return [at_us for at_us, message in self.conflicts[node] if isinstance(message, kinds)]

    def show(self, node: str, behaviour: str) -> bool:
        """Whether the messages show that ``node`` did what a behaviour is named for."""
        forged = {it.type for it in self.left[node] - self.asked[node]}
        has_withheld = bool(self.asked[node] - self.left[node])
        if behaviour in CONFLICTING:
            return bool(self.conflicts_us(node, behaviour))
        if behaviour in WITHHOLDING:
            return has_withheld
        if behaviour in FORGED:
            return not forged.isdisjoint(FORGED[behaviour])
        if behaviour == "fake-payment":
            return node in self.unasked_replies
        if behaviour in ("censor", "veto"):
            return bool(+self.unheard[node])
        if behaviour == "delay-proposals":  # one that is still held back at the end never leaves
            return self.waited_us[node] > SECOND or has_withheld
        if behaviour == "twins":
            return not self.of_twin[node].isdisjoint(self.left[node])
        return bool(forged) or (has_withheld and behaviour in ("stall-view", "mutate-round"))


def lanes_name_only_actors(trial: Trial, messages: Messages) -> Iterator[str]:
    """A validator is told as acting only if the messages that it sent or withheld show it."""
    summary = trial.summary
    phrases = {name: kind.DEED for name, kind in BEHAVIOURS.items()}
    phrases |= {"censor": "censored", SECOND_VOTE: "ran the attack"}
    for lane in fault_lanes(summary, trial.scenario):
        told = [name for name, phrase in phrases.items() if phrase in lane.what]
        # The victims of censorship follow the verb.
        subject = f"{lane.name} {lane.what.partition(' censored ')[0]}"
        # A label without room for all of its nodes only counts some of them.
        counted = {node for period in lane.periods for node in period.nodes}
        for node in summary.nodes if told else ():
            if node.id in counted or re.search(rf"\b{node.id}\b", subject):
                is_shown = any(messages.show(node.id, behaviour) for behaviour in told)
                yield "" if is_shown else f"{node.id}: the trace doesn't show: {lane.what}"


def record_has_only_actors(trial: Trial, messages: Messages) -> Iterator[str]:
    """The same holds for the typed record, from which tables and charts are made."""
    for fault in trial.summary.faults:
        for deeds in fault.deeds or ():
            if deeds.attacked:
                is_shown = messages.show(deeds.node, fault.behaviour)
                yield "" if is_shown else f"the trace shows no {fault.behaviour}: {deeds}"


def record_misses_no_forgery(trial: Trial, messages: Messages) -> Iterator[str]:
    """A validator that is told as not attacking sent nothing that shows an attack. Messages that
    never left prove nothing here, because a crash loses some too."""
    silent = (*WITHHOLDING, "censor", "veto", "delay-proposals", "stall-view", "mutate-round")
    for fault in trial.summary.faults:
        for deeds in fault.deeds or ():
            if not deeds.attacked and fault.behaviour not in silent:
                is_shown = messages.show(deeds.node, fault.behaviour)
                yield f"the trace shows {fault.behaviour}: {deeds}" if is_shown else ""


def conflict_begins_when_told(trial: Trial, messages: Messages) -> Iterator[str]:
    """The first conflicting message leaves at the recorded time, or just after its fsync."""
    for fault in trial.summary.faults:
        for deeds in fault.deeds or ():
            if deeds.attacked and fault.behaviour in CONFLICTING:
                left_us = min(messages.conflicts_us(deeds.node, fault.behaviour), default=-1)
                is_then = deeds.first_us <= left_us < deeds.first_us + SECOND
                yield "" if is_then else f"the first conflict left at {left_us}: {deeds}"


def culprits_have_attacked(trial: Trial, _: Messages) -> Iterator[str]:
    """No validator is both proven guilty and recorded as having done nothing."""
    every = [deeds for fault in trial.summary.faults for deeds in fault.deeds or ()]
    for node in trial.summary.culprits:
        has_acted = any(deeds.counts for deeds in every if deeds.node == node)
        yield "" if has_acted else f"{node} is proven guilty, but has no deeds"


def faked_payments_are_told(trial: Trial, _: Messages) -> Iterator[str]:
    """The faked payments are those that a client takes for done, and that the chain lacks."""
    lines = [fault for fault in trial.summary.faults if fault.behaviour == "fake-payment"]
    if lines:
        executed = {it.digest for block in trial.result.chain for it in block.batch.requests}
        rows = trial.result.measures.tables.requests.rows
        faked = sum(row.code == "OK" and row.digest not in executed for row in rows)
        told = sum(entry.faked for line in lines for entry in line.censored)
        yield "" if told == faked else f"{faked} payments were faked, and {told} are told"


def keeping_out_breaks_no_safety(trial: Trial, _: Messages) -> Iterator[str]:
    """Validators that only keep requests out lose nothing, however many they are."""
    behaviours = {fault.behaviour for fault in trial.summary.faults if fault.hostile}
    if behaviours and behaviours <= {"censor", "veto"}:
        checks = trial.summary.checks
        yield "; ".join(it.detail for it in checks if it.kind == "safety" and not it.ok)


RELATIONS = (
    culprits_have_attacked,
    faked_payments_are_told,
    keeping_out_breaks_no_safety,
    lanes_name_only_actors,
    record_has_only_actors,
    record_misses_no_forgery,
    conflict_begins_when_told,
)


class Findings(NamedTuple):
    """The outcome of all relations in one scenario."""

    applied: Counter[str]
    """The number of cases by relation."""
    broken: list[str]
    attacks: list[str]
    """The behaviours with which some validator attacked."""


def examine(seed: int, behaviour: str = "") -> Findings:
    """Run the scenario of a seed, and judge it by every relation."""
    market = attack_market(seed, behaviour)
    attacks = [fault for fault in market["faults"] if fault["kind"] == "byzantine"]
    messages = Messages({node for fault in attacks for node in fault["nodes"]})
    ledgers = Ledgers()

    def listen(recorder: Recorder) -> None:
        messages.listen(recorder)
        ledgers.listen(recorder)

    trial = Trial(market, listen)
    cases = {relation.__name__: list(relation(trial, messages)) for relation in RELATIONS}
    cases |= judge_fork(trial.result, ledgers, trial.context.honest)
    cases |= judge_chain(trial.result, ledgers, trial.context)
    faults = trial.summary.faults
    return Findings(
        applied=Counter({name: len(results) for name, results in cases.items()}),
        broken=[f"{name}: {it}" for name, results in cases.items() for it in results if it],
        attacks=[it.behaviour for it in faults if any(d.attacked for d in it.deeds or ())],
    )
