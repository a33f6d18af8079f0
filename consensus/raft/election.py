"""Raft's leader election (sections 5.2 and 5.4.1 of the Raft paper), with pre-vote.

In a *pre-vote*, a validator first asks whether it would win, and raises its term only if a majority
says yes. In messages, ``view`` is the term, and ``sequence`` the index of the candidate's last
entry. Rule numbers refer to ``consensus/raft/README.md``. ``claims.voted`` reports a vote to the
simulator's checks.
"""

from collections.abc import Callable
from typing import Final

from consensus.outcomes import Reason
from consensus.raft import claims
from consensus.raft.core import Core, Role
from consensus.raft.messages import RequestVote, VoteReply
from consensus.types import NodeId


class Election:
    """Asks for votes, counts them and grants them. Calls ``on_won`` when elected."""

    def __init__(self, core: Core, on_won: Callable[[], None]) -> None:
        self._core: Final = core
        self._log: Final = core.log
        self._on_won: Final = on_won
        self.votes: set[NodeId] = set()
        """The validators that support the current attempt."""

    # The candidate

    def start(self) -> None:
        """Start a pre-vote: poll for a majority without raising the term (rule 5)."""
        self._ask(Role.PRE_CANDIDATE)

    def _stand(self) -> None:
        """Start the next term with a vote for this validator (rule 6)."""
        self._log.set_term_and_vote(self._log.term + 1, self._core.env.id)
        self._core.effects.extend(claims.voted(self._log.term, self._core.env.id))
        self._ask(Role.CANDIDATE)

    def _ask(self, role: Role) -> None:
        """Take ``role``, ask all peers for their vote or pre-vote, and count this validator's."""
        core, last, pre_vote = self._core, self._log.last, role is Role.PRE_CANDIDATE
        core.await_leader(role)
        self.votes = set()
        for peer in core.peers:
            core.send(peer, RequestVote, last.index, last_term=last.term, pre_vote=pre_vote)
        self._count(core.env.id)

    def on_reply(self, reply: VoteReply) -> Reason:
        """Count a vote or pre-vote of the current term, if it is the kind that was requested."""
        asked_as = Role.PRE_CANDIDATE if reply.pre_vote else Role.CANDIDATE
        if self._core.role is not asked_as:
            return Reason.NOT_AWAITED
        if not reply.granted:
            return Reason.VOTE_DENIED
        if reply.sender in self.votes:
            return Reason.DUPLICATE
        self._count(reply.sender)
        return Reason.ACCEPTED

    def _count(self, voter: NodeId) -> None:
        self.votes.add(voter)
        if len(self.votes) < self._core.majority:
            return
        if self._core.role is Role.PRE_CANDIDATE:
            self._stand()
        else:
            self._on_won()

    # The voter

    def on_request(self, request: RequestVote) -> Reason:
        """Answer a candidate. A pre-vote promises nothing, so it changes no state (rule 5)."""
        core, pre_vote = self._core, request.pre_vote
        may_grant = self._may_grant(request)
        granted = may_grant and self._is_up_to_date(request)
        if granted and not pre_vote:
            self._log.set_term_and_vote(self._log.term, request.sender)
            core.await_leader(Role.FOLLOWER)
            core.effects.extend(claims.voted(request.view, request.sender))
        # A refusal carries this node's term. A grant repeats the request's, since the candidate
        # would drop a reply from a lower term.
        term = request.view if granted else self._log.term
        core.send(
            request.sender, VoteReply, request.sequence, term, pre_vote=pre_vote, granted=granted
        )
        if may_grant:
            return Reason.ACCEPTED if granted else Reason.LOG_BEHIND
        return Reason.OLD_VIEW if request.view < term else Reason.ALREADY_VOTED

    def _may_grant(self, request: RequestVote) -> bool:
        """Whether the request is of no earlier term, and the vote is still free (rules 2, 7)."""
        is_free = request.pre_vote or self._log.voted_for in ("", request.sender)
        return request.view >= self._log.term and is_free

    def _is_up_to_date(self, request: RequestVote) -> bool:
        """Whether the candidate's log is at least as new as this validator's (rule 7)."""
        last = self._log.last
        return (request.last_term, request.sequence) >= (last.term, last.index)
