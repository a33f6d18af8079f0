"""Simplex (Chan and Pass), with nullifications in place of dummy blocks."""

from dataclasses import dataclass
from hashlib import sha256

from chainsim import Node


@dataclass(frozen=True)
class Block:
    view: int
    parent: str
    token: str | None

    @property
    def id(self):
        return sha256(repr((self.view, self.parent, self.token)).encode()).hexdigest()[:20]


GENESIS = Block(0, "", None)


@dataclass(frozen=True)
class Proposal:
    view: int
    block: Block


@dataclass(frozen=True)
class Notarize:
    view: int
    block: Block
    signer: str


@dataclass(frozen=True)
class Finalize:
    view: int
    block: Block
    signer: str


@dataclass(frozen=True)
class Nullify:
    view: int
    signer: str


@dataclass
class Notarization:
    view: int
    block: Block
    votes: list[Notarize]


@dataclass
class Finalization:
    view: int
    block: Block
    votes: list[Finalize]


@dataclass
class Nullification:
    view: int
    votes: list[Nullify]


@dataclass
class Status:
    final: int  # the last decided view, and what the sender holds above it
    notarized: list[int]
    nullified: list[int]
    pending: list[str]


@dataclass
class Request:
    token: str


def is_token(token):
    return isinstance(token, str) and token != ""


class Simplex(Node):
    fault_model = "byzantine"
    signers = ("signer",)
    mempool = True

    # Rules

    def leader(self, view):
        return self.peers[view % len(self.peers)]

    def may_finalize(self, view):
        return view not in self.timed_out

    def may_extend(self, parent, view):
        skipped = range(parent.view + 1, view)
        return parent.view < view and all(each in self.nullified for each in skipped)

    def is_certified(self, certificate, kind):
        view, block, votes = certificate.view, certificate.block, certificate.votes
        signed = sum(kind(view, block, peer) in votes for peer in self.peers)
        return block.view == view and signed >= self.quorum

    def is_nullified(self, certificate):
        view, votes = certificate.view, certificate.votes
        return sum(Nullify(view, peer) in votes for peer in self.peers) >= self.quorum

    def time_out(self):
        self.announce(Nullify(self.view, self.id))

    # State

    def on_boot(self, records):
        self.view = 1
        self.blocks = {GENESIS.id: GENESIS}  # notarized blocks, by id
        self.tip = GENESIS  # the latest of them
        self.notarized = {}  # certificates, by view
        self.nullified = {}
        self.finalized = {}
        self.final = GENESIS
        self.height = 0
        self.undecided = []  # finalized blocks whose ancestors are missing
        self.proposed = {}  # our own messages, by view
        self.voted = {}
        self.timed_out = {}
        self.proposals = {}
        self.votes = {}
        self.done = set()
        self.pending = []
        self.timed = self.reported = 0
        for record in records:
            self.apply(record)
        self.progress()
        self.set_timer("poll", 0)

    def apply(self, record):
        view = record.view
        match record:
            case Proposal():
                self.proposed[view] = record
            case Notarize():
                self.voted[view] = record
                self.want(record.block.token)
            case Nullify():
                self.timed_out[view] = record
            case Nullification():
                self.nullified[view] = record
                self.view = max(self.view, view + 1)
            case Notarization(_, block) | Finalization(_, block):
                self.blocks[block.id] = block
                self.tip = max(self.tip, block, key=lambda each: each.view)
                self.view = max(self.view, view + 1)
                self.want(block.token)
                self.notarized.setdefault(view, record)
                if isinstance(record, Finalization):
                    self.finalized[view] = record
                    self.undecided.append(block)
                self.deliver()

    def announce(self, record, to=None):
        self.store(record)
        self.apply(record)
        self.send(self.peers if to is None else to, record)

    def want(self, token):
        if is_token(token) and token not in self.done and token not in self.pending:
            self.pending.append(token)

    def branch(self, block):
        """The known undecided blocks that end in this one, oldest first."""
        blocks = []
        while block is not None and block.view > self.final.view:
            blocks.append(block)
            block = self.blocks.get(block.parent)
        return blocks[::-1]

    def deliver(self):
        for target in self.undecided:
            blocks = self.branch(target)
            if blocks and blocks[0].parent == self.final.id:
                for block in blocks:
                    self.final = block
                    self.height += 1
                    self.done.add(block.token)
                    if self.height > self.last_decided:
                        self.decide(self.height, block.token, block=block.id)
                self.pending = [token for token in self.pending if token not in self.done]
        self.undecided = [block for block in self.undecided if block.view > self.final.view]

    # Events

    def on_submit(self, token):
        self.want(token)
        self.send(self.others, Request(token))
        self.progress()

    def on_timer(self, name):
        if name == "poll":
            final = self.final.view
            notarized = [view for view in self.notarized if view > final]
            nullified = [view for view in self.nullified if view > final]
            self.send(self.others, Status(final, notarized, nullified, self.pending[:8]))
            for mine in self.proposed, self.voted, self.timed_out:
                if self.view in mine:
                    self.send(self.peers, mine[self.view])
            self.set_timer("poll", self.timeout_us)
        elif self.timed == self.view:
            if name == "fill":  # an empty block finalizes its ancestors
                self.propose(or_empty=bool(self.pending))
            elif not self.pending:
                self.timed = 0
            elif self.view not in self.timed_out:
                self.time_out()

    def on_message(self, sender, message):
        match message:
            case Request(token):
                self.want(token)
            case Status():
                self.on_status(sender, message)
            case _ if message.view <= self.final.view:
                pass
            case Proposal(view, block) if sender == self.leader(view) and block.view == view:
                if block.token is None or is_token(block.token):
                    self.proposals.setdefault(view, block)
            case Notarize(view, block, signer) if signer == sender and block.view == view:
                if votes := self.count((Notarize, block), message):
                    self.on_notarization(Notarization(view, block, votes))
            case Finalize(view, block, signer) if signer == sender and block.view == view:
                votes = self.count((Finalize, block), message)
                if votes and view not in self.finalized:
                    self.announce(Finalization(view, block, votes), self.others)
            case Nullify(view, signer) if signer == sender:
                votes = self.count((Nullify, view), message)
                if votes and view not in self.nullified:
                    self.announce(Nullification(view, votes), self.others)
            case Notarization(view) if view not in self.notarized:
                if self.is_certified(message, Notarize):
                    self.on_notarization(message)
            case Finalization(view) if view not in self.finalized:
                if self.is_certified(message, Finalize):
                    self.store(message)
                    self.apply(message)
            case Nullification(view) if view not in self.nullified:
                if self.is_nullified(message):
                    self.announce(message, self.others)
        self.progress()

    def count(self, key, vote):
        votes = self.votes.setdefault(key, [])
        if vote not in votes:
            votes.append(vote)
        return list(votes) if len(votes) >= self.quorum else None

    def on_notarization(self, certificate):
        view = certificate.view
        if view not in self.notarized:
            leaves_view = view >= self.view
            self.announce(certificate, self.others)  # stored: we never time out in it later
            if leaves_view and self.may_finalize(view):
                self.send(self.peers, Finalize(view, certificate.block, self.id))

    def on_status(self, sender, status):
        for token in status.pending:
            self.want(token)
        missing = []
        for view, certificate in self.notarized.items():
            if view > status.final and (view in self.finalized or view not in status.notarized):
                missing.append(self.finalized.get(view, certificate))
        for view, certificate in self.nullified.items():
            if view > max(status.final, self.final.view) and view not in status.nullified:
                missing.append(certificate)
        for certificate in sorted(missing, key=lambda each: each.view)[:64]:
            self.send(sender, certificate)

    # Steps

    def progress(self):
        view = self.view
        if self.reported != view:
            self.reported = view
            self.set_leader(view, self.leader(view))
        self.propose()
        block = self.proposals.get(view)
        if block is not None and view not in self.voted:
            parent = self.blocks.get(block.parent)
            if parent is not None and self.may_extend(parent, view):
                self.announce(Notarize(view, block, self.id))
        if self.pending and self.timed != view:
            self.timed = view
            self.set_timer("view", self.timeout_us * min(view - self.final.view, 30))
            if self.leader(view) == self.id:
                self.set_timer("fill", self.timeout_us / 3)

    def propose(self, or_empty=False):
        view = self.view
        if self.leader(view) != self.id or view in self.proposed:
            return
        if self.may_extend(self.tip, view):
            taken = [block.token for block in self.branch(self.tip)]
            token = next((token for token in self.pending if token not in taken), None)
            if token is not None or or_empty:
                self.announce(Proposal(view, Block(view, self.tip.id, token)))


class FinalizesAfterTimeout(Simplex):
    """A node sends a finalize vote for a view in which it has already timed out and voted to
    nullify."""

    def may_finalize(self, view):
        return True


class OneNullification(Simplex):
    """A block that skips views needs a nullification only of the view just before it, not of every
    skipped view."""

    def may_extend(self, parent, view):
        return parent.view == view - 1 or (parent.view < view and view - 1 in self.nullified)


class NullifyNotStored(Simplex):
    """The nullify vote is not stored, so after a restart a node can vote to finalize a view that it
    voted to nullify."""

    def time_out(self):
        vote = Nullify(self.view, self.id)
        self.apply(vote)
        self.send(self.peers, vote)


class ReplayedNullification(Simplex):
    """A nullification's votes are not checked to be for its view, so a Byzantine node can replay
    old votes to skip a finalized view."""

    def is_nullified(self, certificate):
        signers = {vote.signer for vote in certificate.votes}
        return sum(peer in signers for peer in self.peers) >= self.quorum


CORRECT = Simplex
FLAWED = (FinalizesAfterTimeout, OneNullification, NullifyNotStored, ReplayedNullification)
