"""The state that all Raft roles share, the changes of role, and the election timer.

A follower that hears from the leader grants it a *lease*: for the shortest election time-out, it
ignores candidates. Rule numbers are those of ``consensus/raft/README.md``.
"""

from collections.abc import Callable
from enum import Enum
from typing import Any, Final

from consensus.declaring.opaque import Decision
from consensus.effects import Deliver, Effect, Milestone, Send, SetTimer
from consensus.encoding import digest_of
from consensus.messages import Message, rewritten, signed
from consensus.protocol import Environment
from consensus.raft.log import Log
from consensus.raft.messages import Rpc
from consensus.types import NodeId, Sequence, View

ELECTION: Final = ("election",)
"""The timer of a follower's lease, of the next election, or of a leader's quorum check."""
HEARTBEATS_PER_TIMEOUT: Final = 3


class Role(Enum):
    """A validator's part in the current term."""

    FOLLOWER = "follower"
    PRE_CANDIDATE = "pre-candidate"
    CANDIDATE = "candidate"
    LEADER = "leader"


class Core:
    """One validator's log and volatile state, and the effects of the current event."""

    before_signing: Callable[[Message], Message]
    """The replica's hook, with which a subclass can change each message before it is signed."""

    def __init__(self, environment: Environment) -> None:
        self.env: Final = environment
        self.peers: Final = environment.committee.others(environment.id)
        self.majority: Final = environment.committee.quorum
        shortest_us = environment.parameters.view_change_timeout_us // 2
        self.heartbeat_us: Final = max(1, shortest_us // HEARTBEATS_PER_TIMEOUT)
        self.timeout_us: Final = HEARTBEATS_PER_TIMEOUT * self.heartbeat_us
        """The shortest election time-out, which is also the length of a lease."""
        self.effects: Final[list[Effect]] = []
        self.emit: Final = self.effects.append
        self.log: Final = Log(self.emit)
        self.role = Role.FOLLOWER
        self.leader: NodeId = ""
        """The leader of this term; empty if it is unknown, or if its lease has run out."""
        self.commit_index: Sequence = 0

    def send(
        self, to: NodeId, kind: type[Rpc], index: Sequence, term: View = 0, **fields: Any
    ) -> None:
        """Send a message of the current term, or of ``term`` if that is higher."""
        message = kind(self.env.chain, 0, self.env.id, max(term, self.log.term), index, **fields)
        self.emit(Send(to, signed(rewritten(message, self.before_signing), self.env.signer)))

    def enter_term(self, term: View) -> None:
        """Become a follower in a higher term, with no vote cast (rule 1)."""
        self.log.set_term_and_vote(term, "")
        self.await_leader(Role.FOLLOWER)

    def await_leader(self, role: Role) -> None:
        """Take a role without a known leader, and start the election time-out (rule 4)."""
        self.role, self.leader = role, ""
        self.emit(SetTimer(ELECTION, self.election_timeout_us()))

    def accept_leader(self, leader: NodeId) -> None:
        """Recognise this term's leader, and start or renew its lease (rules 8 and 9)."""
        self.role = Role.LEADER if leader == self.env.id else Role.FOLLOWER
        self.leader = leader
        self.emit(SetTimer(ELECTION, self.timeout_us))

    def end_lease(self) -> None:
        """Forget a leader that has gone silent, and wait for the rest of the election time-out."""
        self.leader = ""
        self.emit(SetTimer(ELECTION, self.election_timeout_us() - self.timeout_us))

    def election_timeout_us(self) -> int:
        """A time-out of 1 to 2 times the minimum, varying by validator and term (rule 4)."""
        # A hash takes the place of Raft's random number, so that runs can be repeated exactly.
        digest = digest_of("election", self.env.chain, self.env.id, self.log.term)
        return self.timeout_us + int.from_bytes(digest) % self.timeout_us

    def commit(self, index: Sequence) -> None:
        """Execute the entries up to ``index`` in order; the commit index never falls (rule 15)."""
        term = self.log.term
        for entry in self.log.entries[self.commit_index + 1 : index + 1]:
            self.commit_index, batch = entry.index, entry.batch
            decision = Decision(0, entry.term, entry.index, batch.digest)
            self.emit(Milestone("committed", term, entry.index, batch.digest))
            self.emit(Deliver(entry.index, term, batch, decision))
