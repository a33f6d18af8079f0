"""Basic HotStuff (Yin et al., "HotStuff: BFT Consensus in the Lens of Blockchain", algorithm 2).

Each view has its own leader, and takes one block through the phases prepare, pre-commit and
commit. NewView goes to all replicas, so that it also synchronizes their views.
"""

from dataclasses import dataclass
from hashlib import sha256

from chainsim import Node

PREPARE, PRE_COMMIT, COMMIT = "prepare", "pre-commit", "commit"
MAX_FORWARDED_TOKENS = 16


@dataclass(frozen=True)
class Block:
    """A node of the paper's tree. The token None makes it empty."""

    height: int
    parent: str
    token: str | None

    @property
    def id(self) -> str:
        return sha256(repr((self.height, self.parent, self.token)).encode()).hexdigest()[:16]


@dataclass(frozen=True)
class Vote:
    """A signed vote for a block id."""

    phase: str
    view: int
    block: str
    signer: str


@dataclass(frozen=True)
class Certificate:
    """A quorum of matching votes."""

    phase: str
    view: int
    block: str
    votes: list[Vote]


@dataclass(frozen=True)
class Justified:
    """The fields of every message that carries a certificate."""

    view: int
    justify: Certificate


@dataclass(frozen=True)
class NewView(Justified):
    """The sender enters a view, and reports its highest prepare certificate."""


@dataclass(frozen=True)
class Prepare(Justified):
    """The leader's proposal, with the highest reported certificate."""

    block: Block


@dataclass(frozen=True)
class PreCommit(Justified):
    """Carries the prepare certificate."""


@dataclass(frozen=True)
class Commit(Justified):
    """Carries the pre-commit certificate, on which replicas lock."""


@dataclass(frozen=True)
class Decide(Justified):
    """Carries the commit certificate. Any replica may forward it."""


@dataclass(frozen=True)
class Status:
    """A replica's progress, and the client requests that it forwards."""

    view: int  # of the sender's last Decide
    pending: list[str]


@dataclass(frozen=True)
class Fetch:
    """A request for a block and its ancestors."""

    block: str
    height: int  # the sender has decided all blocks up to this height


@dataclass(frozen=True)
class Blocks:
    """The answer to Fetch."""

    blocks: list[Block]  # oldest first


GENESIS = Block(0, "", None)
ROOT = Certificate(PREPARE, 0, GENESIS.id, [])
CARRIER = {PREPARE: PreCommit, PRE_COMMIT: Commit, COMMIT: Decide}  # of each phase's certificate


class BasicHotStuff(Node):
    """Basic HotStuff for 3f+1 validators, of which f may be Byzantine."""

    fault_model = "byzantine"
    signers = ("signer",)
    mempool = True

    # Rules

    def leader(self, view: int) -> str:
        return self.peers[view % len(self.peers)]

    def certifies(self, qc: Certificate, phase: str) -> bool:
        signed = sum(Vote(qc.phase, qc.view, qc.block, peer) in qc.votes for peer in self.peers)
        return qc.phase == phase and (qc == ROOT or signed >= self.quorum)

    def extends_justify(self, proposal: Prepare) -> bool:
        return proposal.block.parent == proposal.justify.block

    def is_safe(self, proposal: Prepare) -> bool:
        """The paper's safeNode: the block extends the lock, or has a newer certificate."""
        if proposal.justify.view > self.locked.view:
            return True
        locked = self.blocks.get(self.locked.block)
        return locked is not None and locked in self.branch(proposal.block.id, locked.height - 1)

    def branch(self, tip: str, height: int) -> list[Block]:
        """Return the known blocks above a height that lead to the tip, oldest first."""
        blocks = []
        while tip in self.blocks and self.blocks[tip].height > height:
            blocks.append(self.blocks[tip])
            tip = self.blocks[tip].parent
        return blocks[::-1]

    # State

    def on_boot(self, records: list[object]) -> None:
        self.view = 0
        self.blocks = {GENESIS.id: GENESIS}  # a block is added only after its parent
        self.prepared = self.locked = ROOT
        self.decision = Decide(0, ROOT)
        self.height = 0
        self.done: set[str | None] = {None}
        self.pending: list[str] = []
        self.sent: dict[str, Justified] = {}  # in this view, by kind
        self.voted: dict[str, Vote] = {}  # in this view, by phase
        self.votes: dict[tuple[str, str], Vote] = {}  # in this view, by phase and signer
        self.new_views: dict[str, NewView] = {}  # the latest of each sender
        self.proposals: dict[str, Prepare] = {}  # the latest of each sender
        self.fetching: set[str] = set()
        self.timed: int | None = None
        for record in records:
            self.apply(record)
        self.enter(1)
        self.set_timer("poll", 0)
        self.progress()

    def apply(self, record: object) -> None:
        match record:
            case Block():
                self.blocks[record.id] = record
            case NewView(view):
                self.view = view
                self.sent = {"NewView": record}
                self.voted = {}
                self.votes = {}
            case Prepare():
                self.sent["Prepare"] = record
            case Vote(phase):
                self.voted[phase] = record
            case PreCommit(_, justify):
                self.prepared = justify
            case Commit(_, justify):
                self.locked = justify
            case Decide():
                self.decision = record

    def remember(self, record: object) -> None:
        self.store(record)
        self.apply(record)

    def enter(self, view: int) -> None:
        if view > self.view:
            self.remember(NewView(view, self.prepared))
            self.send(self.peers, self.sent["NewView"])

    def add(self, block: Block) -> None:
        parent = self.blocks.get(block.parent)
        if parent is not None and block.height == parent.height + 1 and block.id not in self.blocks:
            self.remember(block)

    def require(self, block: str) -> bool:
        """Return whether a block is known, and ask for it if not."""
        if block not in self.blocks and block not in self.fetching:
            self.fetching.add(block)
            self.send(self.others, Fetch(block, self.height))
        return block in self.blocks

    def want(self, token: str | None) -> None:
        if token is not None and token not in self.done and token not in self.pending:
            self.pending.append(token)

    def vote(self, phase: str, block: str) -> None:
        self.remember(Vote(phase, self.view, block, self.id))
        self.send(self.leader(self.view), self.voted[phase])

    # Events

    def on_submit(self, token: str) -> None:
        self.want(token)
        self.send(self.others, Status(self.decision.view, [token]))
        self.progress()

    def on_timer(self, name: str) -> None:
        if name == "poll":
            self.fetching.clear()
            self.send(self.others, Status(self.decision.view, self.pending[:MAX_FORWARDED_TOKENS]))
            for message in self.sent.values():
                self.send(self.peers, message)
            for vote in self.voted.values():
                self.send(self.leader(self.view), vote)
            self.set_timer("poll", self.timeout_us / 2)
        else:
            if self.timed == self.view and self.pending:
                self.enter(self.view + 1)
            self.timed = None
        self.progress()

    def on_message(self, sender: str, message: object) -> None:
        match message:
            case Status(view, pending):
                for token in pending:
                    self.want(token)
                if 0 <= view < self.decision.view:
                    self.send(sender, self.decision)
            case Fetch(block, height) if block in self.blocks:
                self.send(sender, Blocks(self.branch(block, height)))
            case Blocks(blocks):
                for fetched in blocks:
                    self.add(fetched)
            case NewView(view, qc) if qc.view < view and self.certifies(qc, PREPARE):
                self.on_new_view(sender, message)
            case Prepare(view, qc) if sender == self.leader(view) and view >= self.view:
                if qc.view < view and self.certifies(qc, PREPARE) and self.extends_justify(message):
                    self.proposals[sender] = message
            case Vote(phase, view, _, signer) if phase in CARRIER and signer == sender:
                if view == self.view and self.leader(view) == self.id:
                    self.on_vote(message)
            case Justified(view, qc) if view != qc.view:
                pass
            case PreCommit(view, qc) if sender == self.leader(view) and self.certifies(qc, PREPARE):
                self.on_phase(message, PRE_COMMIT)
            case Commit(view, qc) if sender == self.leader(view) and self.certifies(qc, PRE_COMMIT):
                self.on_phase(message, COMMIT)
            case Decide(view, qc) if view > self.decision.view and self.certifies(qc, COMMIT):
                self.remember(message)
                self.enter(view + 1)
        self.progress()

    def on_new_view(self, sender: str, message: NewView) -> None:
        if sender not in self.new_views or message.view > self.new_views[sender].view:
            self.new_views[sender] = message
        views = sorted(other.view for other in self.new_views.values())
        if len(views) > self.max_faulty:
            self.enter(views[-1 - self.max_faulty])

    def on_phase(self, message: PreCommit | Commit, phase: str) -> None:
        self.enter(message.view)  # the certificate shows that a quorum has reached its view
        if message.view == self.view and phase not in self.voted:
            self.remember(message)
            self.vote(phase, message.justify.block)

    def on_vote(self, vote: Vote) -> None:
        self.votes[vote.phase, vote.signer] = vote
        expected = [Vote(vote.phase, vote.view, vote.block, peer) for peer in self.peers]
        votes = [other for other in expected if other in self.votes.values()]
        kind = CARRIER[vote.phase]
        if len(votes) >= self.quorum and kind.__name__ not in self.sent:
            message = kind(self.view, Certificate(vote.phase, vote.view, vote.block, votes))
            self.sent[kind.__name__] = message
            self.send(self.peers, message)

    # Steps

    def progress(self) -> None:
        self.execute()
        self.set_leader(self.view, self.leader(self.view))
        if self.leader(self.view) == self.id and self.pending and "Prepare" not in self.sent:
            self.propose()
        proposal = self.proposals.get(self.leader(self.view))
        if proposal is not None and proposal.view == self.view and PREPARE not in self.voted:
            self.consider(proposal)
        joined = sum(message.view >= self.view for message in self.new_views.values())
        if self.pending and joined >= self.quorum and self.timed != self.view:
            self.timed = self.view
            self.set_timer("view", self.timeout_us * (1 + self.view - self.decision.view))

    def execute(self) -> None:
        if self.require(self.decision.justify.block):
            for block in self.branch(self.decision.justify.block, self.height):
                self.height = block.height
                self.done.add(block.token)
                self.pending = [token for token in self.pending if token != block.token]
                if block.height > self.last_decided:
                    self.decide(block.height, block.token, block=block.id)

    def propose(self) -> None:
        reported = [other.justify for other in self.new_views.values() if other.view == self.view]
        if len(reported) < self.quorum:
            return
        high = max(reported, key=lambda qc: qc.view)
        if self.require(high.block):
            included = [block.token for block in self.branch(high.block, self.height)]
            token = next((token for token in self.pending if token not in included), None)
            block = Block(self.blocks[high.block].height + 1, high.block, token)
            self.remember(Prepare(self.view, high, block))
            self.send(self.peers, self.sent["Prepare"])

    def consider(self, proposal: Prepare) -> None:
        if self.require(proposal.block.parent):
            self.add(proposal.block)
            if proposal.block.id in self.blocks and self.is_safe(proposal):
                self.want(proposal.block.token)
                self.vote(PREPARE, proposal.block.id)


class CertificatePhaseNotChecked(BasicHotStuff):
    """A certificate of any phase is accepted, so a prepare certificate can decide a block."""

    def certifies(self, qc: Certificate, phase: str) -> bool:
        return super().certifies(qc, qc.phase)


class ParentNotChecked(BasicHotStuff):
    """A replica does not check that a proposed block extends the certificate that justifies it."""

    def extends_justify(self, proposal: Prepare) -> bool:
        return True


class StaleCommitLowersLock(BasicHotStuff):
    """A late Commit message from an earlier view replaces the lock with its older certificate."""

    def on_phase(self, message: PreCommit | Commit, phase: str) -> None:
        if phase == COMMIT and message.view < self.view:
            self.remember(message)
        super().on_phase(message, phase)


class VotesNotStored(BasicHotStuff):
    """A replica stores its view and lock but not its votes, so it votes again after a restart."""

    def remember(self, record: object) -> None:
        if not isinstance(record, Vote):
            self.store(record)
        self.apply(record)


CORRECT = BasicHotStuff
FLAWED = (CertificatePhaseNotChecked, ParentNotChecked, StaleCommitLowersLock, VotesNotStored)
