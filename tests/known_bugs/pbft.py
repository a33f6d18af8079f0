"""PBFT with signed view changes (Castro and Liskov, "Practical Byzantine Fault Tolerance").

A replica works on one sequence number at a time, and its last commit certificate serves as its
stable checkpoint. The primary sends a Prepare too, which stands for its signed pre-prepare.
"""

from dataclasses import dataclass, field

from chainsim import Node

WINDOW = 16  # how many sequence numbers are buffered, or sent in one answer


@dataclass(frozen=True)
class PrePrepare:
    """The primary's assignment of a sequence number."""

    view: int
    sequence: int
    token: str


@dataclass(frozen=True)
class Vote:
    """The signed fields of a vote. Its class is its phase."""

    view: int
    sequence: int
    token: str
    signer: str


@dataclass(frozen=True)
class Prepare(Vote):
    """A vote for the primary's assignment."""


@dataclass(frozen=True)
class Commit(Vote):
    """A vote of a replica that is prepared."""


@dataclass(frozen=True)
class Prepared:
    """A quorum of Prepare votes."""

    view: int
    sequence: int
    token: str
    votes: list[Vote] = field(hash=False)


@dataclass(frozen=True)
class Committed:
    """A quorum of Commit votes."""

    view: int
    sequence: int
    token: str
    votes: list[Vote] = field(hash=False)


@dataclass(frozen=True)
class ViewChange:
    """A replica's signed state on leaving its view."""

    view: int
    checkpoint: Committed | None
    prepared: Prepared | None  # for the sequence number after the checkpoint
    signer: str

    def next_sequence(self) -> int:
        return 1 if self.checkpoint is None else self.checkpoint.sequence + 1


@dataclass(frozen=True)
class NewView:
    """The primary's signed start of a view, which any replica may forward."""

    view: int
    sequence: int  # the first one that this view may assign
    token: str | None  # the token that it must get, if any
    changes: list[ViewChange] = field(hash=False)
    signer: str


@dataclass(frozen=True)
class Status:
    """A replica's progress, and the client requests that it forwards."""

    view: int  # of the sender's last NewView
    sequence: int
    pending: list[str]


def starting_point(changes: list[ViewChange]) -> tuple[int, str | None]:
    """Return the sequence number after the best checkpoint, and its latest prepared token."""
    sequence = max(change.next_sequence() for change in changes)
    reported = [change.prepared for change in changes if change.prepared is not None]
    current = [prepared for prepared in reported if prepared.sequence == sequence]
    if not current:
        return sequence, None
    return sequence, max(current, key=lambda prepared: prepared.view).token


class PBFT(Node):
    """PBFT for 3f+1 validators, of which f may be Byzantine."""

    fault_model = "byzantine"
    signers = ("signer",)
    mempool = True

    # Rules

    def primary(self, view: int) -> str:
        return self.peers[view % len(self.peers)]

    def is_active(self) -> bool:
        return self.new_view.view == self.view

    def may_commit(self, prepare: Prepare) -> bool:
        return prepare.view == self.view

    def prepare_quorum(self) -> int:
        return self.quorum

    def is_certified(self, proof: Prepared | Committed) -> bool:
        kind = Prepare if isinstance(proof, Prepared) else Commit
        expected = [kind(proof.view, proof.sequence, proof.token, peer) for peer in self.peers]
        signed = sum(vote in proof.votes for vote in expected)
        return signed >= (self.prepare_quorum() if kind is Prepare else self.quorum)

    def is_valid_change(self, change: ViewChange) -> bool:
        if change.checkpoint is not None and not self.is_certified(change.checkpoint):
            return False
        prepared = change.prepared
        if prepared is None:
            return True
        in_place = prepared.view < change.view and prepared.sequence == change.next_sequence()
        return in_place and self.is_certified(prepared)

    def is_valid_new_view(self, message: NewView) -> bool:
        signers = {change.signer for change in message.changes}.intersection(self.peers)
        if message.signer != self.primary(message.view) or len(signers) < self.quorum:
            return False
        for change in message.changes:
            if change.view != message.view or not self.is_valid_change(change):
                return False
        return self.follows_from_changes(message)

    def follows_from_changes(self, message: NewView) -> bool:
        return (message.sequence, message.token) == starting_point(message.changes)

    # State

    def on_boot(self, records: list[object]) -> None:
        self.view = 0
        self.sequence = 1
        self.new_view = NewView(0, 1, None, [], self.primary(0))
        self.chain: list[Committed] = []
        self.done: set[str] = set()
        self.pending: list[str] = []
        self.prepared: Prepared | None = None
        self.sent: dict[type, object] = {}  # the last message of each kind, for resending
        self.proposals: dict[tuple[int, int], str] = {}  # by view and sequence number
        self.votes: list[Vote] = []
        self.changes: dict[str, ViewChange] = {}  # the latest of each sender
        self.timed: tuple[int, int, bool] | None = None
        for record in records:
            self.apply(record)
        self.set_timer("poll", 0)
        self.progress()

    def apply(self, record: object) -> None:
        match record:
            case PrePrepare() | Vote():
                self.sent[type(record)] = record
                self.want(record.token)
            case Prepared():
                self.prepared = record
            case ViewChange(view):
                self.view = view
                self.sent[ViewChange] = record
            case NewView(view):
                self.view = view
                self.new_view = record
                self.sent = {}
            case Committed(_, sequence, token):
                self.chain.append(record)
                self.sequence = sequence + 1
                self.done.add(token)
                self.pending = [other for other in self.pending if other != token]
                self.prepared = None
                self.sent = {kind: sent for kind, sent in self.sent.items() if kind is ViewChange}
                self.votes = [vote for vote in self.votes if vote.sequence > sequence]
                if sequence > self.last_decided:
                    self.decide(sequence, token)

    def remember(self, record: object) -> None:
        self.store(record)
        self.apply(record)

    def announce(self, message: object) -> None:
        self.remember(message)
        self.send(self.peers, message)

    def want(self, token: str) -> None:
        if token not in self.done and token not in self.pending:
            self.pending.append(token)

    # Events

    def on_submit(self, token: str) -> None:
        self.want(token)
        self.send(self.others, Status(self.new_view.view, self.sequence, [token]))
        self.progress()

    def on_timer(self, name: str) -> None:
        if name == "poll":
            status = Status(self.new_view.view, self.sequence, self.pending[:WINDOW])
            self.send(self.others, status)
            for message in self.sent.values():
                self.send(self.peers, message)
            self.set_timer("poll", self.timeout_us / 2)
        else:
            self.change_view(self.view + 1)
            self.progress()

    def on_message(self, sender: str, message: object) -> None:
        window = range(self.sequence, self.sequence + WINDOW)
        match message:
            case Status(view, sequence, pending):
                for token in pending:
                    self.want(token)
                if 0 <= view < self.new_view.view:
                    self.send(sender, self.new_view)
                for committed in self.chain[max(sequence - 1, 0) :][:WINDOW]:
                    self.send(sender, committed)
            case PrePrepare(view, sequence, token) if sender == self.primary(view):
                if sequence in window:
                    self.proposals.setdefault((view, sequence), token)
            case Vote(_, sequence, _, signer) if signer == sender and sequence in window:
                if message not in self.votes:
                    self.votes.append(message)
            case Committed(_, sequence) if sequence == self.sequence and self.is_certified(message):
                self.remember(message)
            case ViewChange() if message.signer == sender and self.is_valid_change(message):
                self.on_view_change(message)
            case NewView(view) if view >= self.view and view > self.new_view.view:
                if self.is_valid_new_view(message):
                    self.remember(message)
        self.progress()

    # View changes

    def change_view(self, view: int) -> None:
        checkpoint = self.chain[-1] if self.chain else None
        self.announce(ViewChange(view, checkpoint, self.prepared, self.id))

    def on_view_change(self, change: ViewChange) -> None:
        if change.signer not in self.changes or change.view > self.changes[change.signer].view:
            self.changes[change.signer] = change
        ahead = sorted(other.view for other in self.changes.values() if other.view > self.view)
        if len(ahead) > self.max_faulty:
            self.change_view(ahead[-1 - self.max_faulty])
        changes = [other for other in self.changes.values() if other.view == self.view]
        is_next_primary = self.primary(self.view) == self.id and not self.is_active()
        if is_next_primary and len(changes) >= self.quorum:
            self.announce(NewView(self.view, *starting_point(changes), changes, self.id))

    def watch(self) -> None:
        """Time a request, or a view change that a quorum has joined."""
        joined = sum(change.view >= self.view for change in self.changes.values())
        is_waiting = bool(self.pending) if self.is_active() else joined >= self.quorum
        state = self.view, self.sequence, self.is_active()
        if is_waiting and self.timed != state:
            self.timed = state
            failures = self.view - (self.chain[-1].view if self.chain else 0)
            self.set_timer("view", self.timeout_us * (1 + max(failures, 0)))
        elif not is_waiting and self.timed is not None:
            self.timed = None
            self.cancel_timer("view")

    # Normal operation

    def matching(self, kind: type[Vote], vote: Vote) -> list[Vote]:
        expected = [kind(vote.view, vote.sequence, vote.token, peer) for peer in self.peers]
        return [other for other in self.votes if other in expected]

    def progress(self) -> None:
        for vote in list(self.votes):
            if isinstance(vote, Commit) and vote.sequence == self.sequence:
                commits = self.matching(Commit, vote)
                if len(commits) >= self.quorum:
                    self.remember(Committed(vote.view, vote.sequence, vote.token, commits))
        if self.is_active() and self.sequence >= self.new_view.sequence:
            self.prepare()
        prepare = self.sent.get(Prepare)
        if isinstance(prepare, Prepare) and Commit not in self.sent and self.may_commit(prepare):
            prepares = self.matching(Prepare, prepare)
            if len(prepares) >= self.prepare_quorum():
                self.remember(Prepared(prepare.view, self.sequence, prepare.token, prepares))
                self.announce(Commit(prepare.view, self.sequence, prepare.token, self.id))
        self.set_leader(self.view, self.primary(self.view))
        self.watch()

    def prepare(self) -> None:
        token = self.proposals.get((self.view, self.sequence))
        if self.sequence == self.new_view.sequence and self.new_view.token is not None:
            token = self.new_view.token
        elif self.primary(self.view) == self.id and self.pending and PrePrepare not in self.sent:
            self.announce(PrePrepare(self.view, self.sequence, self.pending[0]))
        if token is not None and Prepare not in self.sent:
            self.announce(Prepare(self.view, self.sequence, token, self.id))


class NewViewTokenNotChecked(PBFT):
    """A backup verifies the view changes in a NewView, but not the token derived from them."""

    def follows_from_changes(self, message: NewView) -> bool:
        return message.sequence == starting_point(message.changes)[0]


class PreparedNotStored(PBFT):
    """The prepared certificate is not stored, so a view change after a restart omits it."""

    def remember(self, record: object) -> None:
        if not isinstance(record, Prepared):
            self.store(record)
        self.apply(record)


class CommitAfterViewChange(PBFT):
    """Late prepares make a replica commit in the old view after it has sent its view change."""

    def may_commit(self, prepare: Prepare) -> bool:
        return prepare.view == self.new_view.view


class PrimaryCountedTwice(PBFT):
    """A replica needs 2f prepares as in the paper, but the primary's own counts as one of them."""

    def prepare_quorum(self) -> int:
        return self.quorum - 1


CORRECT = PBFT
FLAWED = (NewViewTokenNotChecked, PreparedNotStored, CommitAfterViewChange, PrimaryCountedTwice)
