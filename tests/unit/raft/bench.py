"""One Raft replica of three, whose peers a test plays by hand."""

from typing import Any

from consensus.crypto import FastScheme
from consensus.effects import AwaitSync, Deliver, Effect, Persist, Send, SetTimer, TimerKey
from consensus.encoding import digest_of
from consensus.events import Boot, Event, Receive, TimerFired
from consensus.messages import NULL_BATCH, Request, signed
from consensus.protocol import Environment, Parameters
from consensus.raft.core import ELECTION
from consensus.raft.log import Entry, TermAndVote
from consensus.raft.messages import AppendEntries, AppendReply, RequestVote, Rpc, VoteReply
from consensus.raft.replica import Replica
from consensus.types import Committee, Member
from nodes.mempool import Mempool

CHAIN = digest_of("test-chain")
SCHEME = FastScheme()
SIGNERS = {name: SCHEME.signer(digest_of("key", name)) for name in ("a", "b", "c", "client")}
COMMITTEE = Committee(0, (Member(name, SIGNERS[name].public_key) for name in "abc"), "crash")


def entries(*terms: int, first: int = 1) -> tuple[Entry, ...]:
    return tuple(Entry(index, term, NULL_BATCH) for index, term in enumerate(terms, first))


def request(number: int) -> Request:
    signer = SIGNERS["client"]
    return signed(Request(CHAIN, 0, "client", number, b"operation", signer.public_key), signer)


class Node:
    """A replica whose log has entries of ``terms``. Its peers are by default ``a`` and ``c``."""

    def __init__(self, *terms: int, id_: str = "b") -> None:
        self.id = id_
        self.disk: list[Any] = [TermAndVote(max(terms, default=0), ""), *entries(*terms)]
        self.timers: dict[TimerKey, int] = {}
        self.delivered: list[int] = []
        self.effects: list[Effect] = []
        """The effects of the last event."""
        self.has_slow_disk = False
        """Whether an fsync lasts until ``sync`` is called, instead of ending with its event."""
        self._awaited: list[TimerKey] = []
        self.boot()

    def boot(self, *blocks: Any) -> None:
        environment = Environment(
            id=self.id,
            chain=CHAIN,
            signer=SIGNERS[self.id],
            verifier=SCHEME.verifier(),
            parameters=Parameters(),
            pool=Mempool(),
            committee=COMMITTEE,
        )
        self.replica = Replica(environment)
        self.core = self.replica.core
        self._awaited.clear()
        self.handle(Boot(0, tuple(self.disk), blocks))

    def handle(self, event: Event) -> None:
        self.effects = []
        self._apply(event)
        if not self.has_slow_disk:
            self.sync()

    def sync(self) -> None:
        """Make all writes durable, and add what follows to the effects of the last event."""
        while self._awaited:
            self._apply(TimerFired(0, self._awaited.pop(0)))

    def _apply(self, event: Event) -> None:
        for effect in self.replica.handle(event):
            self.effects.append(effect)
            if isinstance(effect, Persist):
                self.disk.append(effect.record)
            elif isinstance(effect, AwaitSync):
                self._awaited.append(effect.key)
            elif isinstance(effect, SetTimer):
                self.timers[effect.key] = effect.delay_us
            elif isinstance(effect, Deliver):
                self.delivered.append(effect.sequence)

    @property
    def terms(self) -> list[int]:
        return [entry.term for entry in self.core.log.entries[1:]]

    def sent[M](self, kind: type[M], to: str = "a") -> list[M]:
        """The messages of the last event that are of this type and go to ``to``."""
        sends = (effect for effect in self.effects if isinstance(effect, Send))
        return [it.message for it in sends if it.to == to and isinstance(it.message, kind)]

    def expire(self, key: TimerKey = ELECTION) -> None:
        self.handle(TimerFired(0, key))

    def receive(self, kind: type[Rpc], sender: str, term: int, index: int, **fields: Any) -> None:
        message = kind(CHAIN, 0, sender, term, index, **fields)
        self.handle(Receive(0, signed(message, SIGNERS[sender])))

    def grants(
        self, sender: str, term: int, last: tuple[int, int] = (0, 0), *, pre_vote: bool = False
    ) -> bool:
        """Whether a candidate whose last entry is ``last`` = (index, term) gets the vote."""
        self.receive(RequestVote, sender, term, last[0], last_term=last[1], pre_vote=pre_vote)
        return any(reply.granted for reply in self.sent(VoteReply, sender))

    def get_vote(self, term: int, *, pre_vote: bool) -> None:
        self.receive(VoteReply, "a", term, 0, pre_vote=pre_vote, granted=True)

    def append(
        self, term: int, after: tuple[int, int], *terms: int, commit: int = 0
    ) -> AppendReply:
        """The reply to entries from ``a`` that follow ``after`` = (index, term)."""
        new = entries(*terms, first=after[0] + 1)
        fields = {"previous_term": after[1], "entries": new, "commit_index": commit}
        self.receive(AppendEntries, "a", term, after[0], **fields)
        return self.sent(AppendReply)[0]

    def get_reply(self, match: int, *, rejected: int | None = None, term: int = 0) -> None:
        """Receive ``a``'s acknowledgement up to ``match``, or its rejection with that guess."""
        fields = {"success": rejected is None, "match_index": match}
        self.receive(AppendReply, "a", term or self.replica.view, rejected or 0, **fields)


def leader(*terms: int) -> Node:
    """A node that has just won the term after ``terms``."""
    node = Node(*terms)
    node.expire()
    node.get_vote(node.replica.view, pre_vote=True)
    node.get_vote(node.replica.view, pre_vote=False)
    return node
