"""QBFT (Moniz, "The Istanbul BFT Consensus Algorithm"): one instance of rounds per height."""

from dataclasses import dataclass

from chainsim import Node


@dataclass(frozen=True)
class Prepare:
    height: int
    round: int
    token: str
    signer: str


@dataclass(frozen=True)
class Commit:
    height: int
    round: int
    token: str
    signer: str


@dataclass(frozen=True)
class Change:
    """The signed part of a round change."""

    height: int
    round: int
    prepared_round: int  # -1 if nothing is prepared
    prepared_token: str | None
    signer: str


@dataclass
class RoundChange:
    height: int
    round: int
    change: Change
    prepares: list[Prepare]


@dataclass
class Proposal:
    height: int
    round: int
    token: str
    changes: list[Change]
    prepares: list[Prepare]


@dataclass
class Decided:
    height: int
    round: int
    token: str
    commits: list[Commit]


@dataclass
class Status:
    height: int
    pending: list[str]


@dataclass
class Request:
    token: str


@dataclass
class Prepared:
    """A record: the certificate behind our commit."""

    height: int
    round: int
    token: str
    prepares: list[Prepare]


def is_token(token):
    return isinstance(token, str) and token != ""


class QBFT(Node):
    fault_model = "byzantine"
    signers = ("signer",)
    mempool = True

    # Rules

    def threshold(self):
        return self.quorum

    def proposer(self, round_):
        return self.peers[(self.height + round_) % len(self.peers)]

    def certifies(self, votes, kind, round_, token):
        signed = sum(kind(self.height, round_, token, peer) in votes for peer in self.peers)
        return signed >= self.threshold()

    def is_sealed(self, block):
        return self.certifies(block.commits, Commit, block.round, block.token)

    def is_justified(self, proposal):
        if proposal.round == 0:
            return True
        changes = [
            change
            for change in proposal.changes
            if isinstance(change, Change)
            and (change.height, change.round) == (self.height, proposal.round)
            and change.prepared_round < proposal.round
            and change.signer in self.peers
        ]
        if len({change.signer for change in changes}) < self.threshold():
            return False
        prepared = [change for change in changes if change.prepared_round >= 0]
        return not prepared or self.respects(proposal, prepared)

    def respects(self, proposal, prepared):
        highest = max(change.prepared_round for change in prepared)
        return self.certifies(proposal.prepares, Prepare, highest, proposal.token)

    def prepared_to_report(self):
        return self.prepared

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
                self.apply(record)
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
        self.round = 0
        self.prepared = None
        self.mine = {}  # what we have sent in this round, by type
        self.votes = {}
        self.changes = {}
        self.reached = {}
        self.timed = None

    def apply(self, record):
        if isinstance(record, RoundChange):
            self.round = record.round
            self.mine = {}
        if isinstance(record, Prepared):
            self.prepared = record
            record = Commit(self.height, record.round, record.token, self.id)
        if isinstance(record, (Prepare, Commit)):
            self.want(record.token)
        self.mine[type(record)] = record
        return record

    def announce(self, record):
        self.store(record)
        self.send(self.peers, self.apply(record))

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
            for message in self.mine.values():
                self.send(self.peers, message)
            self.set_timer("poll", self.timeout_us)
        elif self.timed == (self.height, self.round):
            self.timed = None
            arrived = sum(round_ >= self.round for round_ in self.reached.values())
            if self.round == 0 or arrived >= self.threshold():  # never run ahead alone
                self.enter(self.round + 1)
            self.progress()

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
            case Proposal():
                self.on_proposal(sender, message)
            case Prepare() | Commit() if message.signer == sender and is_token(message.token):
                self.on_vote(message)
            case RoundChange():
                self.on_round_change(sender, message)
            case Decided() if is_token(message.token) and self.is_sealed(message):
                self.finish(message)
                if not any(peer == sender for peer, _ in self.early):
                    self.send(sender, Status(self.height, []))
        self.progress()

    def on_proposal(self, sender, proposal):
        if sender != self.proposer(proposal.round) or proposal.round < self.round:
            return
        if not is_token(proposal.token) or not self.is_justified(proposal):
            return
        if proposal.round > self.round:
            self.enter(proposal.round)
        if Prepare not in self.mine:
            self.announce(Prepare(self.height, self.round, proposal.token, self.id))

    def on_vote(self, vote):
        votes = self.votes.setdefault((type(vote), vote.round, vote.token), [])
        if vote not in votes:
            votes.append(vote)
        if isinstance(vote, Commit) and len(votes) >= self.threshold():
            self.finish(Decided(self.height, vote.round, vote.token, list(votes)))

    def on_round_change(self, sender, message):
        change = message.change
        if (change.height, change.round, change.signer) != (self.height, message.round, sender):
            return
        if change.round < 1 or change.prepared_round >= change.round:
            return
        if change.prepared_round >= 0 and not self.certifies(
            message.prepares, Prepare, change.prepared_round, change.prepared_token
        ):
            return
        self.changes.setdefault(change.round, {}).setdefault(sender, message)
        self.reached[sender] = max(self.reached.get(sender, 0), change.round)
        ahead = sorted((r for r in self.reached.values() if r > self.round), reverse=True)
        if len(ahead) > self.max_faulty:
            self.enter(ahead[self.max_faulty])

    # Steps

    def enter(self, round_):
        prepared = self.prepared_to_report()
        if prepared is None:
            change, prepares = Change(self.height, round_, -1, None, self.id), []
        else:
            change = Change(self.height, round_, prepared.round, prepared.token, self.id)
            prepares = prepared.prepares
        self.announce(RoundChange(self.height, round_, change, prepares))
        self.report_leader()

    def progress(self):
        if self.proposer(self.round) == self.id and Proposal not in self.mine:
            self.propose()
        if Prepare in self.mine and Commit not in self.mine:
            token = self.mine[Prepare].token
            prepares = self.votes.get((Prepare, self.round, token), [])
            if len(prepares) >= self.threshold():
                self.announce(Prepared(self.height, self.round, token, list(prepares)))
        if (self.pending or self.mine) and self.timed != (self.height, self.round):
            self.timed = self.height, self.round
            self.set_timer("round", self.timeout_us * (1 + self.round))

    def propose(self):
        token, changes, prepares = self.pending[0] if self.pending else None, [], []
        if self.round > 0:
            received = list(self.changes.get(self.round, {}).values())
            if len(received) < self.threshold():
                return
            changes = [message.change for message in received]
            best = max(received, key=lambda message: message.change.prepared_round)
            if best.change.prepared_round >= 0:
                token, prepares = best.change.prepared_token, best.prepares
        if token is not None:
            self.announce(Proposal(self.height, self.round, token, changes, prepares))

    def finish(self, block):
        self.store(block)
        self.append(block)
        self.start_height()
        self.cancel_timer("round")
        self.report_leader()
        early, self.early = self.early, []
        for sender, message in early:
            self.on_message(sender, message)


class AnyCertificate(QBFT):
    """A proposal is justified by any prepared certificate that its round changes name, not only the
    highest, so a Byzantine proposer can revive a superseded token."""

    def respects(self, proposal, prepared):
        return any(
            self.certifies(proposal.prepares, Prepare, change.prepared_round, proposal.token)
            for change in prepared
        )


class LockErased(QBFT):
    """A round change reports only a certificate prepared in the round being left; an older one is
    dropped, so a round without progress erases the lock."""

    def prepared_to_report(self):
        return self.prepared if Commit in self.mine else None


class RepeatedSeals(QBFT):
    """The commit seals of a block received in catch-up are counted without removing duplicate
    signers."""

    def is_sealed(self, block):
        seals = [Commit(self.height, block.round, block.token, peer) for peer in self.peers]
        return sum(commit in seals for commit in block.commits) >= self.threshold()


class SmallQuorum(QBFT):
    """The quorum is 2f+1 instead of more than (n+f)/2, so quorums do not intersect in an honest
    node unless n = 3f+1 (the original IBFT flaw)."""

    def threshold(self):
        return 2 * self.max_faulty + 1


CORRECT = QBFT
FLAWED = (AnyCertificate, LockErased, RepeatedSeals, SmallQuorum)
