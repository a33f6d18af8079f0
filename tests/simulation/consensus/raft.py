"""A compact Raft with opaque messages, and variants with one bug each.

After Ongaro and Ousterhout, "In Search of an Understandable Consensus Algorithm" (2014), figure 2.
It has neither PreVote nor CheckQuorum, so it is as easy to disrupt as a correct Raft can be.
"""

from typing import Any, ClassVar

import msgspec
from msgspec.structs import replace

from consensus.declaration import LEADER_ELECTED, Declaration
from consensus.effects import Deliver, Effect, Milestone, Persist, Send, SetTimer
from consensus.encoding import digest_of
from consensus.events import Boot, Event, Receive, TimerFired
from consensus.messages import NULL_BATCH, Batch, CommitCertificate, Message, Request
from consensus.protocol import Environment


class Promise(msgspec.Struct, frozen=True, tag="promise"):
    term: int
    vote: str


class Entry(msgspec.Struct, frozen=True, tag="entry"):
    """A log entry. On disk, it replaces those from its index on."""

    index: int
    term: int
    batch: Batch


class Rpc(Message, frozen=True, dict=True, tag="rpc"):
    TYPE: ClassVar[str] = "rpc"

    kind: str
    term: int
    index: int = 0
    log_term: int = 0
    commit: int = 0
    entries: tuple[Entry, ...] = ()
    signature: bytes = b""

    def body(self) -> tuple[Any, ...]:
        return self.kind, self.term, self.index, self.log_term, self.commit, len(self.entries)


class Raft:
    DECLARATION = Declaration(
        votes=(),
        changes=(),
        others=(Rpc,),
        log_record=Promise | Entry,
        contacts=lambda committee, _view: committee.ids,
        fault_model="crash",
        opaque=True,
    )
    active, stable = True, 0

    def __init__(self, environment: Environment) -> None:
        self.env, self.committee = environment, environment.committee
        self.peers = self.committee.others(environment.id)
        self.view = self.executed = self.now_us = 0
        self.vote, self.role = "", "follower"
        self.log = [Entry(0, 0, NULL_BATCH)]
        self.votes: set[str] = set()
        self.next: dict[str, int] = {}
        self.match: dict[str, int] = {}
        self.out: list[Effect] = []

    def handle(self, event: Event) -> list[Effect]:
        self.now_us, self.out = event.now_us, []
        match event:
            case Boot():
                self.boot(event)
                self.wait()
            case TimerFired() if self.role == "leader":
                self.replicate()
            case TimerFired():
                self.campaign()
            case Receive(message=Request() as request):
                self.env.pool.add(request)
                if self.role == "leader" and len(self.env.pool):
                    limit = self.env.parameters.block_max_txs
                    while requests := self.env.pool.select(limit):
                        self.append(Entry(len(self.log), self.view, Batch(self.now_us, requests)))
                    self.replicate()
            case Receive(message=Rpc() as rpc):
                if rpc.term > self.view:
                    self.promise(rpc.term, "")
                    self.role = "follower"
                if rpc.term == self.view:
                    getattr(self, f"on_{rpc.kind}")(rpc)
                elif rpc.kind in ("ask", "append"):
                    self.send(rpc.sender, "stale")
        return self.out

    def boot(self, event: Boot) -> None:
        self.executed = len(event.blocks)
        for record in event.log:
            if isinstance(record, Promise):
                self.view, self.vote = record.term, record.vote
            else:
                self.log[record.index :] = [record]

    def promise(self, term: int, vote: str) -> None:
        self.view, self.vote = term, vote
        self.out.append(Persist("log", Promise(term, vote)))

    def append(self, entry: Entry) -> None:
        self.log[entry.index :] = [entry]
        self.out.append(Persist("log", entry))

    def send(self, to: str, kind: str, *fields: Any) -> None:
        self.out.append(Send(to, Rpc(self.env.chain, 0, self.env.id, kind, self.view, *fields)))

    def wait(self) -> None:
        timeout_us = self.env.parameters.view_change_timeout_us
        chance = int.from_bytes(digest_of("election", self.env.chain, self.env.id, self.now_us))
        self.out.append(SetTimer(("raft",), timeout_us + chance % timeout_us))

    # Elections

    def campaign(self) -> None:
        self.promise(self.view + 1, self.env.id)
        self.role, self.votes = "candidate", set()
        self.wait()
        for peer in self.peers:
            self.send(peer, "ask", self.log[-1].index, self.log[-1].term)
        self.count_vote(self.env.id)

    def is_up_to_date(self, rpc: Rpc) -> bool:
        return (rpc.log_term, rpc.index) >= (self.log[-1].term, self.log[-1].index)

    def on_ask(self, rpc: Rpc) -> None:
        if self.vote in ("", rpc.sender) and self.is_up_to_date(rpc):
            self.promise(self.view, rpc.sender)
            self.wait()
            self.send(rpc.sender, "grant")

    def on_grant(self, rpc: Rpc) -> None:
        self.count_vote(rpc.sender)

    def on_stale(self, rpc: Rpc) -> None:
        """Its term was all that mattered."""

    def count_vote(self, voter: str) -> None:
        self.votes.add(voter)
        if self.role != "candidate" or len(self.votes) < self.committee.quorum:
            return
        self.role = "leader"
        self.out.append(Milestone(LEADER_ELECTED, self.view))
        self.next = dict.fromkeys(self.peers, len(self.log))
        self.match = dict.fromkeys(self.peers, 0)
        self.env.pool.release_selected()
        for entry in self.log[self.executed + 1 :]:
            self.env.pool.mark_selected(entry.batch.requests)
        self.append(Entry(len(self.log), self.view, NULL_BATCH))
        self.replicate()

    # Replication

    def replicate(self) -> None:
        for peer in self.peers:
            self.send_entries(peer)
        self.out.append(SetTimer(("raft",), self.env.parameters.view_change_timeout_us // 3))
        self.advance()

    def send_entries(self, peer: str) -> None:
        last = self.log[self.next[peer] - 1]
        entries = tuple(self.log[last.index + 1 :])
        self.send(peer, "append", last.index, last.term, self.executed, entries)

    def on_append(self, rpc: Rpc) -> None:
        self.role = "follower"
        self.wait()
        if rpc.index >= len(self.log) or self.log[rpc.index].term != rpc.log_term:
            self.send(rpc.sender, "refuse", min(rpc.index - 1, self.executed))
            return
        for entry in rpc.entries:
            if entry.index >= len(self.log) or self.log[entry.index].term != entry.term:
                self.append(entry)
        matched = rpc.index + len(rpc.entries)
        self.send(rpc.sender, "accept", matched)
        self.decide(min(rpc.commit, matched))

    def on_refuse(self, rpc: Rpc) -> None:
        if self.role == "leader" and rpc.index + 1 < self.next[rpc.sender]:
            self.next[rpc.sender] = rpc.index + 1
            self.send_entries(rpc.sender)

    def on_accept(self, rpc: Rpc) -> None:
        if self.role == "leader" and rpc.index > self.match[rpc.sender]:
            self.match[rpc.sender], self.next[rpc.sender] = rpc.index, rpc.index + 1
            self.advance()

    def copies_needed(self) -> int:
        return self.committee.quorum

    def advance(self) -> None:
        indices = sorted((self.log[-1].index, *self.match.values()), reverse=True)
        index = indices[self.copies_needed() - 1]
        if self.log[index].term == self.view:
            self.decide(index)

    def decide(self, last: int) -> None:
        for entry in self.log[self.executed + 1 : last + 1]:
            self.executed, batch = entry.index, entry.batch
            self.env.pool.remove(batch.requests)
            place = entry.term, entry.index, batch.digest
            self.out += (
                Milestone("committed", *place),
                Deliver(entry.index, entry.term, batch, CommitCertificate(0, *place, ())),
            )


class OrderedRaft(Raft):
    DECLARATION = replace(Raft.DECLARATION, links="ordered")


class PromptRaft(Raft):
    """Declares a bound of its own."""

    DECLARATION = replace(Raft.DECLARATION, progress_us=10_000_000)


class ForgetsTerm(Raft):
    def boot(self, event: Boot) -> None:
        super().boot(event)
        self.view, self.vote = 0, ""


class ForgetsVote(Raft):
    def boot(self, event: Boot) -> None:
        super().boot(event)
        self.vote = ""


class CommitsWithoutMajority(Raft):
    def copies_needed(self) -> int:
        return max(1, self.committee.quorum - 1)


class VotesForStaleLogs(Raft):
    def is_up_to_date(self, rpc: Rpc) -> bool:
        return True


class NeverRetriesElection(Raft):
    def campaign(self) -> None:
        if self.role != "candidate":
            super().campaign()
