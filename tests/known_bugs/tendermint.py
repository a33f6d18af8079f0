"""This is Tendermint (Buchman, Kwon and Milosevic, "The latest gossip on BFT consensus").

Resent votes and forwarded certificates replace the paper's gossip layer. A polka is a quorum of
prevotes for one token in one round, and a vote for the token None is a vote for nil.
"""

from dataclasses import dataclass

from chainsim import Node

WINDOW = 16


@dataclass(frozen=True)
class Prevote:
    height: int
    round: int
    token: str | None
    signer: str


@dataclass(frozen=True)
class Precommit:
    height: int
    round: int
    token: str | None
    signer: str


@dataclass
class Proposal:
    height: int
    round: int
    token: str
    valid_round: int  # This is -1 if the proposer knows no polka.
    prevotes: list[Prevote]


@dataclass
class Polka:
    """As a message, this spreads the valid value. As a record, it is a lock and its precommit."""

    height: int
    round: int
    token: str
    prevotes: list[Prevote]


@dataclass
class Decided:
    height: int
    round: int
    token: str
    precommits: list[Precommit]


@dataclass
class Status:
    height: int
    pending: list[str]


@dataclass
class Request:
    token: str


def is_token(token):
    return isinstance(token, str) and token != ""


class Tendermint(Node):
    """A validator locks on the token that it precommits, and only a later polka releases it."""

    fault_model = "byzantine"
    signers = ("signer",)
    mempool = True

    # Rules

    def proposer(self, round_):
        return self.peers[(self.height + round_) % len(self.peers)]

    def certifies(self, votes, kind, round_, token):
        return sum(kind(self.height, round_, token, p) in votes for p in self.peers) >= self.quorum

    def has_polka(self, proposal):
        return self.certifies(proposal.prevotes, Prevote, proposal.valid_round, proposal.token)

    def is_committed(self, block):
        return self.certifies(block.precommits, Precommit, block.round, block.token)

    def lock(self, polka):
        self.locked_round, self.locked_token = polka.round, polka.token

    # State

    def on_boot(self, records):
        self.chain, self.done, self.pending, self.early = [], set(), [], []
        for record in records:
            if isinstance(record, Decided):
                self.append(record)
        self.start_height()
        self.replay([record for record in records if record.height == self.height])
        self.report_leader()
        self.progress()
        self.set_timer("poll", 0)

    def replay(self, records):
        for record in records:
            self.apply(record)

    def append(self, block):
        self.chain.append(block)
        self.done.add(block.token)
        if block.token in self.pending:
            self.pending.remove(block.token)
        if block.height > self.last_decided:
            self.decide(block.height, block.token)

    def start_height(self):
        self.height, self.round = len(self.chain) + 1, 0
        self.locked_round, self.locked_token, self.valid = -1, None, None
        self.mine = {}  # These are the messages that we have sent, by type and round.
        self.votes, self.proposals, self.reached, self.timed = {}, {}, {}, {}

    def apply(self, record):
        if isinstance(record, Polka):
            self.lock(record)
            self.valid = record
            record = Precommit(self.height, record.round, record.token, self.id)
        self.round = max(self.round, record.round)
        self.mine[type(record), record.round] = record
        self.want(record.token)
        return record

    def announce(self, record):
        self.store(record)
        self.send(self.peers, self.apply(record))

    def vote_nil(self, kind, round_):
        if (kind, round_) not in self.mine:
            self.announce(kind(self.height, round_, None, self.id))

    def want(self, token):
        if is_token(token) and token not in self.done and token not in self.pending:
            self.pending.append(token)

    def report_leader(self):
        term = self.height * (100 * len(self.peers) + 1) + self.round
        self.set_leader(term, self.proposer(self.round))

    # Events

    def on_submit(self, token):
        self.want(token)
        self.send(self.others, Request(token))
        self.progress()

    def on_timer(self, name):
        if name == "poll":
            self.send(self.others, Status(self.height, self.pending[:8]))
            if self.valid is not None:
                self.send(self.others, self.valid)
            for message in self.mine.values():
                if message.round >= self.round - 1:
                    self.send(self.peers, message)
            self.set_timer("poll", self.timeout_us)
        elif self.timed.get(name) == self.round:
            if name == "precommit":
                self.enter(self.round + 1)
            else:
                self.vote_nil(Prevote if name == "propose" else Precommit, self.round)
            self.progress()

    def on_message(self, sender, message):
        match message:
            case Request(token):
                self.want(token)
            case Status(height, pending):
                for token in pending:
                    self.want(token)
                if height >= 1:
                    for block in self.chain[height - 1 : height - 1 + WINDOW]:
                        self.send(sender, block)
            case _ if self.height < message.height <= self.height + WINDOW:
                is_new = (sender, message) not in self.early
                if is_new and sum(peer == sender for peer, _ in self.early) < 2 * WINDOW:
                    self.early.append((sender, message))
            case _ if message.height != self.height or message.round < 0:
                pass
            case Prevote() | Precommit() if message.signer == sender:
                self.on_vote(message)
            case _ if not is_token(message.token):
                pass
            case Proposal() if sender == self.proposer(message.round):
                valid_round = message.valid_round
                if valid_round == -1 or (valid_round < message.round and self.has_polka(message)):
                    self.proposals.setdefault(message.round, message)
            case Polka() if self.certifies(message.prevotes, Prevote, message.round, message.token):
                self.on_polka(message)
            case Decided() if self.is_committed(message):
                self.finish(message)
        self.progress()

    def on_vote(self, vote):
        if vote.token is not None and not is_token(vote.token):
            return
        votes = self.votes.setdefault((type(vote), vote.round), {})
        if votes.setdefault(vote.signer, vote) != vote:
            return
        same = [other for other in votes.values() if other.token == vote.token]
        if vote.token is not None and len(same) >= self.quorum:
            if isinstance(vote, Precommit):
                self.finish(Decided(self.height, vote.round, vote.token, same))
                return
            self.on_polka(Polka(self.height, vote.round, vote.token, same))
        self.reached[vote.signer] = max(self.reached.get(vote.signer, 0), vote.round)
        ahead = sorted((r for r in self.reached.values() if r > self.round), reverse=True)
        if len(ahead) > self.max_faulty:
            self.enter(ahead[self.max_faulty])

    def on_polka(self, polka):
        if self.valid is None or polka.round > self.valid.round:
            signed = [Prevote(self.height, polka.round, polka.token, peer) for peer in self.peers]
            prevotes = [vote for vote in signed if vote in polka.prevotes]
            self.valid = Polka(self.height, polka.round, polka.token, prevotes)
        if polka.round > self.round:
            self.enter(polka.round)

    # Steps

    def enter(self, round_):
        for kind in (Prevote, Precommit):  # Others may need these votes to leave that round.
            self.vote_nil(kind, round_ - 1)
        self.round = round_
        self.report_leader()

    def start_timer(self, name):
        if self.timed.get(name) != self.round:
            self.timed[name] = self.round
            share = 1 if name == "propose" else 0.5
            self.set_timer(name, self.timeout_us * share * (1 + self.round / 2))

    def progress(self):
        round_ = self.round
        if self.proposer(round_) == self.id and (Proposal, round_) not in self.mine:
            self.propose()
        if (Prevote, round_) not in self.mine:
            self.prevote()
        if (Prevote, round_) in self.mine and (Precommit, round_) not in self.mine:
            self.precommit()
        precommits = self.votes.get((Precommit, round_), {})
        if (Precommit, round_) in self.mine and len(precommits) >= self.quorum:
            self.start_timer("precommit")

    def propose(self):
        valid = self.valid
        if valid is None and self.pending:
            self.announce(Proposal(self.height, self.round, self.pending[0], -1, []))
        elif valid is not None and valid.round < self.round:
            self.announce(
                Proposal(self.height, self.round, valid.token, valid.round, valid.prevotes)
            )

    def prevote(self):
        proposal = self.proposals.get(self.round)
        if proposal is None:
            if self.pending or self.mine or self.valid:
                self.start_timer("propose")
        elif self.locked_token in (None, proposal.token) or (
            self.locked_round <= proposal.valid_round
        ):
            self.announce(Prevote(self.height, self.round, proposal.token, self.id))
        else:
            self.vote_nil(Prevote, self.round)

    def precommit(self):
        prevotes = self.votes.get((Prevote, self.round), {}).values()
        if self.valid is not None and self.valid.round == self.round:
            self.announce(self.valid)
        elif sum(vote.token is None for vote in prevotes) >= self.quorum:
            self.vote_nil(Precommit, self.round)
        elif len(prevotes) >= self.quorum:
            self.start_timer("prevote")

    def finish(self, block):
        self.store(block)
        self.append(block)
        self.start_height()
        self.report_leader()
        early, self.early = self.early, []
        for sender, message in early:
            self.on_message(sender, message)


class LockNotRestored(Tendermint):
    """A restart restores the votes but not the lock, so the node can prevote another token."""

    def replay(self, records):
        super().replay(records)
        self.locked_round, self.locked_token, self.valid = -1, None, None


class NilCountsInCommit(Tendermint):
    """Catch-up counts the signers of a commit without comparing their tokens with the block's, so
    the precommits of a failed round certify any block."""

    def is_committed(self, block):
        position = self.height, block.round
        votes = [vote for vote in block.precommits if isinstance(vote, Precommit)]
        signers = {vote.signer for vote in votes if (vote.height, vote.round) == position}
        return len(signers.intersection(self.peers)) >= self.quorum


class PolkaOfAnyRound(Tendermint):
    """The prevotes in a proposal are not compared with its valid round, so a Byzantine proposer
    can release a lock with an older polka."""

    def has_polka(self, proposal):
        votes = [vote for vote in proposal.prevotes if isinstance(vote, Prevote)]
        return any(self.certifies(votes, Prevote, vote.round, proposal.token) for vote in votes)


class RelockKeepsRound(Tendermint):
    """A node that precommits its locked token again keeps the old round of the lock, so a polka
    from a round between the two releases it."""

    def lock(self, polka):
        if polka.token != self.locked_token:
            super().lock(polka)


CORRECT = Tendermint
FLAWED = (LockNotRestored, NilCountsInCommit, PolkaOfAnyRound, RelockKeepsRound)
