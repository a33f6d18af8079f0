"""This module follows Chen, Gorbunov, Micali and Vlachos, "Algorand Agreement: Super Fast and
Partition Resilient Byzantine Agreement". The committee is fixed and the leader rotates. A round is
a period of the paper, a bundle is a quorum of equal votes, and None is the empty value."""

from dataclasses import dataclass

from chainsim import Node


@dataclass(frozen=True)
class Soft:
    height: int
    round: int
    token: str
    signer: str


@dataclass(frozen=True)
class Cert:
    height: int
    round: int
    token: str
    signer: str


@dataclass(frozen=True)
class Next:
    height: int
    round: int
    token: str | None
    signer: str


@dataclass
class SoftBundle:
    height: int
    round: int
    token: str
    votes: list[Soft]


@dataclass
class NextBundle:
    height: int
    round: int
    token: str | None
    votes: list[Next]


@dataclass
class Decided:
    height: int
    round: int
    token: str
    votes: list[Cert]


@dataclass
class Proposal:
    height: int
    round: int
    token: str


@dataclass
class Status:
    height: int
    pending: list[str]


@dataclass
class Request:
    token: str


def is_token(token):
    return isinstance(token, str) and token != ""


class Algorand(Node):
    fault_model = "byzantine"
    signers = ("signer",)
    mempool = True

    # Rules

    def leader(self, round_):
        return self.peers[(self.height + round_) % len(self.peers)]

    def is_backed(self, bundle, kind):
        votes = (kind(self.height, bundle.round, bundle.token, peer) for peer in self.peers)
        return sum(vote in bundle.votes for vote in votes) >= self.quorum

    def ends_round(self, bundle):
        return self.is_backed(bundle, Next)

    def may_certify(self):
        return not self.own(Next)

    def fallback_values(self):
        """Return the values to next-vote in a round in which this node has certified nothing."""
        return list(self.starts)

    def replay(self, record):
        self.apply(record)

    # State

    def on_boot(self, records):
        self.chain = []
        self.done = set()
        self.pending = []
        self.early = []
        for record in records:
            if isinstance(record, Decided):
                self.append(record)
        self.start_height()
        for record in records:
            if record.height == self.height:
                self.replay(record)
        self.report_leader()
        self.progress()
        self.set_timer("poll", 0)

    def append(self, block):
        self.chain.append(block)
        self.done.add(block.token)
        if block.token in self.pending:
            self.pending.remove(block.token)
        if block.height > self.last_decided:
            self.decide(block.height, block.token)

    def start_height(self):
        self.height = len(self.chain) + 1
        self.votes = {}
        self.proposals = {}
        self.timed = None
        self.start_round(0)
        self.starts = [None]

    def start_round(self, round_):
        self.round = round_
        self.starts = []  # the values with a bundle of next-votes in the round before
        self.staged = None  # the value with a bundle of soft-votes in this round
        self.log = []  # the bundles and own messages of this round

    def own(self, kind):
        return [record.token for record in self.log if isinstance(record, kind)]

    def apply(self, record):
        if isinstance(record, NextBundle):
            if record.round >= self.round:
                self.start_round(record.round + 1)
            self.starts.append(record.token)
        elif isinstance(record, SoftBundle):
            self.staged = record.token
        self.log.append(record)
        self.want(record.token)

    def announce(self, record):
        self.store(record)
        self.apply(record)
        self.send(self.peers, record)

    def want(self, token):
        if is_token(token) and token not in self.done and token not in self.pending:
            self.pending.append(token)

    def report_leader(self):
        term = self.height * (100 * len(self.peers) + 1) + self.round
        self.set_leader(term, self.leader(self.round))

    # Events

    def on_submit(self, token):
        self.want(token)
        self.send(self.others, Request(token))
        self.progress()

    def on_timer(self, name):
        if name == "poll":
            self.send(self.others, Status(self.height, self.pending[:8]))
            for message in self.log:
                self.send(self.peers, message)
            self.set_timer("poll", self.timeout_us)
        elif self.timed == (self.height, self.round):
            self.next_vote()

    def on_message(self, sender, message):
        match message:
            case Request(token):
                self.want(token)
            case Status(height, pending):
                for token in pending:
                    self.want(token)
                if height >= 1:
                    for block in self.chain[height - 1 : height + 15]:
                        self.send(sender, block)
            case _ if self.height < message.height <= self.height + 16:
                is_new = (sender, message) not in self.early
                if is_new and sum(peer == sender for peer, _ in self.early) < 32:
                    self.early.append((sender, message))
            case _ if message.height != self.height or message.round < 0:
                pass
            case _ if not is_token(message.token) and not (
                message.token is None and isinstance(message, (Next, NextBundle))
            ):
                pass
            case Proposal() if sender == self.leader(message.round):
                self.proposals.setdefault(message.round, message.token)
            case Soft() | Cert() | Next() if message.signer == sender:
                self.on_vote(message)
            case SoftBundle() if self.is_backed(message, Soft):
                self.stage(message)
            case NextBundle() if self.ends_round(message):
                self.advance(message)
            case Decided() if self.is_backed(message, Cert):
                self.finish(message)
                if not any(peer == sender for peer, _ in self.early):
                    self.send(sender, Status(self.height, []))
        self.progress()

    def on_vote(self, vote):
        votes = self.votes.setdefault((type(vote), vote.round, vote.token), [])
        if vote not in votes:
            votes.append(vote)
        if len(votes) < self.quorum:
            return
        fields = self.height, vote.round, vote.token, list(votes)
        if isinstance(vote, Soft):
            self.stage(SoftBundle(*fields))
        elif isinstance(vote, Next):
            self.advance(NextBundle(*fields))
        else:
            self.finish(Decided(*fields))

    # Steps

    def stage(self, bundle):
        if bundle.round == self.round and self.staged is None:
            self.announce(bundle)

    def advance(self, bundle):
        if bundle.round >= self.round:
            self.announce(bundle)
            self.report_leader()
        elif bundle.round == self.round - 1 and bundle.token not in self.starts:
            self.announce(bundle)

    def progress(self):
        if self.leader(self.round) == self.id and not self.own(Proposal):
            choices = [token for token in self.starts if token is not None] or self.pending
            if choices:
                self.announce(Proposal(self.height, self.round, choices[0]))
        token = self.proposals.get(self.round)
        is_allowed = None in self.starts or token in self.starts
        if token is not None and is_allowed and not self.own(Soft):
            self.announce(Soft(self.height, self.round, token, self.id))
        if self.staged is not None and not self.own(Cert) and self.may_certify():
            self.announce(Cert(self.height, self.round, self.staged, self.id))
        if self.own(Next):
            self.next_vote()
        elif (self.pending or self.log) and self.timed != (self.height, self.round):
            self.timed = self.height, self.round
            self.set_timer("round", self.timeout_us * (1 + self.round))

    def next_vote(self):
        values = self.own(Cert) or self.fallback_values()
        if self.staged is not None:
            values = [*values, self.staged]
        for token in values:
            if token not in self.own(Next):
                self.announce(Next(self.height, self.round, token, self.id))

    def finish(self, block):
        self.store(block)
        self.append(block)
        self.start_height()
        self.cancel_timer("round")
        self.report_leader()
        early, self.early = self.early, []
        for sender, message in early:
            self.on_message(sender, message)


class LateCert(Algorand):
    """A node still cert-votes when the soft-votes arrive after it has next-voted, so one round can
    both certify a token and end with the empty value."""

    def may_certify(self):
        return True


class CertForgotten(Algorand):
    """A restart does not restore the cert-vote and the bundle behind it, so the node may next-vote
    the empty value in a round in which it has certified a token."""

    def replay(self, record):
        if not isinstance(record, (Cert, SoftBundle)):
            self.apply(record)


class StaleBundle(Algorand):
    """The votes in a bundle of next-votes are not compared with its round, so a Byzantine node can
    present the votes that ended an earlier round again."""

    def ends_round(self, bundle):
        signers = {
            vote.signer
            for vote in bundle.votes
            if isinstance(vote, Next) and (vote.height, vote.token) == (self.height, bundle.token)
        }
        return sum(peer in signers for peer in self.peers) >= self.quorum


class StartDropped(Algorand):
    """A node that has certified nothing in a round next-votes the empty value instead of its
    starting value, so a round without progress releases a certified token."""

    def fallback_values(self):
        return [None]


CORRECT = Algorand
FLAWED = (LateCert, CertForgotten, StaleBundle, StartDropped)
