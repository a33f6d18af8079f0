"""This is Rabia (Pan et al., "Rabia: Simplifying State-Machine Replication Through Randomization").

It has no leader. For each slot, the nodes exchange proposals and then run Ben-Or's agreement with a
common coin. They decide either the token that a majority proposed or an empty block.
"""

from dataclasses import dataclass
from hashlib import sha256

from chainsim import Node

EMPTY = ""
WINDOW = 16


@dataclass(frozen=True)
class Proposal:
    slot: int
    token: str
    since: int  # The token has waited since this slot.


@dataclass(frozen=True)
class State:
    slot: int
    round: int
    value: str


@dataclass(frozen=True)
class Vote:
    """A node that abstains has seen both values, and names the token for the sake of the coin."""

    slot: int
    round: int
    value: str
    abstains: bool


@dataclass(frozen=True)
class Decided:
    slot: int
    value: str


@dataclass
class Status:
    slot: int
    pending: list[tuple[int, str]]


@dataclass
class Request:
    token: str
    since: int


def coin(slot, round_):
    return sha256(f"d/{slot}/{round_}".encode()).digest()[0] % 2


class Rabia(Node):
    """Every node proposes its oldest token, and randomized rounds settle the slot."""

    fault_model = "crash"
    mempool = True

    # Rules

    def is_durable(self, message):
        return True

    def is_current(self, vote):
        return vote.round == self.round

    def is_decisive(self, values):
        return len(values) > len(self.peers) - self.quorum

    def value_after_skip(self, state):
        return state.value

    # State

    def on_boot(self, records):
        self.chain, self.done, self.pending, self.early = [], set(), {}, {}
        for record in records:
            if isinstance(record, Decided):
                self.append(record)
        self.start_slot()
        for record in records:
            if record.slot == self.slot:
                self.apply(record)
        self.set_timer("poll", 0)

    def append(self, decided):
        self.chain.append(decided)
        self.done.add(decided.value)
        self.pending.pop(decided.value, None)
        if decided.slot > self.last_decided:
            self.decide(decided.slot, decided.value or None)

    def start_slot(self):
        self.slot, self.round = len(self.chain) + 1, 0
        self.mine = {}  # These are the messages that we have sent in this round, by type.
        self.proposals, self.states, self.votes = {}, {}, {}

    def apply(self, message):
        match message:
            case Proposal():
                self.want(message.token, message.since)
                self.proposals[self.id] = message.token
            case State():
                self.round, self.mine = message.round, {}
                self.states, self.votes = {self.id: message.value}, {}
            case Vote():
                self.votes[self.id] = message
        self.mine[type(message)] = message

    def announce(self, message):
        if self.is_durable(message):
            self.store(message)
        self.apply(message)
        self.send(self.others, message)

    def want(self, token, since):
        if token not in self.done:
            self.pending[token] = min(since, self.pending.get(token, since))

    def queue(self):
        return sorted((since, token) for token, since in self.pending.items())

    # Events

    def on_submit(self, token):
        self.want(token, self.slot)
        if token in self.pending:
            self.send(self.others, Request(token, self.pending[token]))
        self.progress()

    def on_timer(self, name):
        self.send(self.others, Status(self.slot, self.queue()[:8]))
        for message in self.mine.values():
            self.send(self.others, message)
        self.set_timer("poll", self.timeout_us / 2)

    def on_message(self, sender, message):
        match message:
            case Request(token, since):
                self.want(token, since)
            case Status(slot, pending):
                for since, token in pending:
                    self.want(token, since)
                for decided in self.chain[slot - 1 : slot - 1 + WINDOW]:
                    self.send(sender, decided)
            case _ if self.slot < message.slot <= self.slot + WINDOW:
                self.early[sender, message] = None
            case _ if message.slot != self.slot:
                pass
            case Proposal():
                self.want(message.token, message.since)
                self.proposals[sender] = message.token
            case State() if message.round >= self.round:
                if message.round > self.round:
                    self.announce(State(self.slot, message.round, self.value_after_skip(message)))
                self.states[sender] = message.value
            case Vote() if self.is_current(message):
                self.votes[sender] = message
            case Decided():
                self.finish(message.value)
        self.progress()

    # Steps

    def majority(self, received):
        values = list(received.values())
        return next((value for value in values if values.count(value) >= self.quorum), None)

    def progress(self):
        while self.step():
            pass

    def step(self):
        if not self.mine and self.pending:
            since, token = self.queue()[0]
            self.announce(Proposal(self.slot, token, since))
        elif Proposal in self.mine and len(self.proposals) >= self.quorum:
            self.announce(State(self.slot, 1, self.majority(self.proposals) or EMPTY))
        elif Vote not in self.mine and len(self.states) >= self.quorum:
            value = self.majority(self.states)
            if value is None:
                self.announce(Vote(self.slot, self.round, max(self.states.values()), True))
            else:
                self.announce(Vote(self.slot, self.round, value, False))
        elif Vote in self.mine and len(self.votes) >= self.quorum:
            self.end_round()
        else:
            return False
        return True

    def end_round(self):
        values = [vote.value for vote in self.votes.values() if not vote.abstains]
        if self.is_decisive(values):
            self.send(self.others, Decided(self.slot, values[0]))
            self.finish(values[0])
            return
        tossed = self.mine[Vote].value if coin(self.slot, self.round) else EMPTY
        self.announce(State(self.slot, self.round + 1, values[0] if values else tossed))

    def finish(self, value):
        decided = Decided(self.slot, value)
        self.store(decided)
        self.append(decided)
        self.start_slot()
        early, self.early = self.early, {}
        for sender, message in early:
            self.on_message(sender, message)


class AbstentionsIgnored(Rabia):
    """A node decides when all votes other than abstentions agree, even if there are fewer than
    f+1, so another quorum can miss them and toss the coin."""

    def is_decisive(self, values):
        return len(set(values)) == 1


class VoteNotStored(Rabia):
    """A vote is not stored, as if it followed from the stored state. A restarted node computes it
    again from other messages, and can withdraw a vote that was part of a decision."""

    def is_durable(self, message):
        return not isinstance(message, Vote)


class StaleVotes(Rabia):
    """A delayed vote from an earlier round of the slot counts towards the current round."""

    def is_current(self, vote):
        return vote.round <= self.round


class SkipKeepsState(Rabia):
    """A node that skips to a later round keeps its own state and does not adopt the sender's, so
    it brings back a value that the skipped rounds have ruled out."""

    def value_after_skip(self, state):
        return self.mine.get(State, state).value


CORRECT = Rabia
FLAWED = (AbstentionsIgnored, VoteNotStored, StaleVotes, SkipKeepsState)
