"""This is Raft (Ongaro and Ousterhout, "In Search of an Understandable Consensus Algorithm")."""

from dataclasses import dataclass
from zlib import crc32

from chainsim import Node

BATCH = 4


@dataclass(frozen=True)
class Entry:
    term: int
    token: str | None


@dataclass
class RequestVote:
    term: int
    last_term: int
    length: int


@dataclass
class Vote:
    term: int


@dataclass
class Append:
    term: int
    index: int  # The entries follow this index.
    previous_term: int
    entries: list[Entry]
    commit: int


@dataclass
class Ack:
    term: int
    index: int  # This is the last matching index, or after a refusal the next one to try.
    success: bool


@dataclass
class Request:
    token: str


@dataclass
class Ballot:
    """This record holds the current term and the vote that was cast in it."""

    term: int
    voted_for: str | None


@dataclass
class Suffix:
    """This record replaces all entries after an index."""

    index: int
    entries: list[Entry]


class Raft(Node):
    """An elected leader replicates its log, and commits what a majority has stored."""

    fault_model = "crash"

    # Rules

    def ballot(self):
        return Ballot(self.term, self.voted_for)

    def is_current(self, ack):
        return ack.term == self.term

    def may_commit(self, index):
        return self.term_at(index) == self.term

    def merge(self, index, entries):
        for offset, entry in enumerate(entries):
            if self.term_at(index + offset + 1) != entry.term:
                self.write(index + offset, entries[offset:])
                return

    # State

    def on_boot(self, records):
        self.term, self.voted_for, self.log = 0, None, []
        for record in records:
            if isinstance(record, Ballot):
                self.term, self.voted_for = record.term, record.voted_for
            else:
                self.log[record.index :] = record.entries
        self.leader = None
        self.votes = set()
        self.sent, self.matched = {}, {}
        self.attempts = 0
        self.wait_for_leader()

    def term_at(self, index):
        if index > len(self.log):
            return None
        return self.log[index - 1].term if index else 0

    def write(self, index, entries):
        self.log[index:] = entries
        self.store(Suffix(index, entries))

    def commit(self, index):
        for position in range(self.last_decided, min(index, len(self.log))):
            self.decide(position + 1, self.log[position].token)

    def enter(self, term, voted_for):
        self.term, self.voted_for = term, voted_for
        self.leader, self.votes = None, set()
        self.store(self.ballot())
        self.set_leader(term, None)

    def follow(self, leader):
        self.attempts = 0
        if self.leader != leader:
            self.leader, self.votes = leader, set()
            self.set_leader(self.term, leader)

    def wait_for_leader(self):
        jitter = crc32(f"{self.term}/{self.id}".encode()) % 997 / 997
        self.set_timer("election", self.timeout_us * (1 + jitter) * (1 + self.attempts / 2))

    # Events

    def on_submit(self, token):
        if self.leader == self.id:
            if all(entry.token != token for entry in self.log):
                self.write(len(self.log), [Entry(self.term, token)])
                self.broadcast()
                self.advance()
        elif self.leader is not None:
            self.send(self.leader, Request(token))

    def on_timer(self, name):
        if name == "heartbeat":
            if self.leader == self.id:
                self.broadcast()
            return
        if self.leader != self.id:
            self.attempts += 1
            self.enter(self.term + 1, self.id)
            length = len(self.log)
            self.send(self.others, RequestVote(self.term, self.term_at(length), length))
            self.count_vote(self.id)
        self.wait_for_leader()

    def on_message(self, sender, message):
        if isinstance(message, Request):
            if self.leader == self.id:
                self.on_submit(message.token)
            return
        if message.term > self.term:
            self.enter(message.term, None)
        match message:
            case RequestVote() if message.term == self.term:
                self.on_request_vote(sender, message)
            case Vote() if message.term == self.term and self.votes:
                self.count_vote(sender)
            case Append() if message.term < self.term:
                self.send(sender, Ack(self.term, message.index, False))
            case Append() if self.leader != self.id:
                self.on_append(sender, message)
            case Ack() if self.leader == self.id and self.is_current(message):
                self.on_ack(sender, message)

    def on_request_vote(self, sender, request):
        mine = self.term_at(len(self.log)), len(self.log)
        if self.voted_for in (None, sender) and (request.last_term, request.length) >= mine:
            self.voted_for = sender
            self.store(self.ballot())
            self.send(sender, Vote(self.term))
            self.wait_for_leader()

    def on_append(self, sender, append):
        self.follow(sender)
        self.wait_for_leader()
        found = self.term_at(append.index)
        if found != append.previous_term:
            index = min(append.index - 1, len(self.log))
            while index > self.last_decided and self.term_at(index) == found:
                index -= 1
            self.send(sender, Ack(self.term, index, False))
            return
        self.merge(append.index, append.entries)
        end = append.index + len(append.entries)
        self.send(sender, Ack(self.term, end, True))
        self.commit(min(append.commit, end))

    def on_ack(self, sender, ack):
        index = min(ack.index, len(self.log))
        if ack.success:
            self.matched[sender] = max(self.matched[sender], index)
            self.advance()
        else:
            self.sent[sender] = min(self.sent[sender], index)
        if self.sent[sender] < len(self.log):
            self.replicate(sender)

    # Steps

    def count_vote(self, voter):
        self.votes.add(voter)
        if len(self.votes) < self.quorum:
            return
        self.follow(self.id)
        self.sent = dict.fromkeys(self.others, len(self.log))
        self.matched = dict.fromkeys(self.others, 0)
        if len(self.log) > self.last_decided:  # An empty entry commits those of earlier terms.
            self.write(len(self.log), [Entry(self.term, None)])
        self.broadcast()
        self.advance()

    def broadcast(self):
        for peer in self.others:
            self.replicate(peer)
        self.set_timer("heartbeat", self.timeout_us / 3)

    def replicate(self, peer):
        index = self.sent[peer]
        entries = self.log[index : index + BATCH]
        self.sent[peer] = index + len(entries)
        self.send(peer, Append(self.term, index, self.term_at(index), entries, self.last_decided))

    def advance(self):
        index = sorted([len(self.log), *self.matched.values()])[-self.quorum]
        if index > self.last_decided and self.may_commit(index):
            self.commit(index)
            self.broadcast()


class VoteForgotten(Raft):
    """The term is stored without the vote, so a restarted node can vote twice in a term."""

    def ballot(self):
        return Ballot(self.term, None)


class AlwaysTruncates(Raft):
    """A follower cuts its log after the previous index even if nothing conflicts, so a delayed
    message removes entries that the follower has acknowledged."""

    def merge(self, index, entries):
        if self.log[index:] != entries:
            self.write(index, entries)


class StaleAck(Raft):
    """A leader counts successful replies from an earlier term, which describe another log."""

    def is_current(self, ack):
        return ack.success or ack.term == self.term


class OldTermCommit(Raft):
    """A leader commits an entry of an earlier term by counting its replicas, although a later
    leader can still overwrite it, as Figure 8 of the paper shows."""

    def may_commit(self, index):
        return True


CORRECT = Raft
FLAWED = (VoteForgotten, AlwaysTruncates, StaleAck, OldTermCommit)
