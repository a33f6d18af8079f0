"""The base class of attacks in which several validators take the lead and censor a request.

Honest validators join a view change as soon as f+1 validators call for it, because one of those
should be honest (PBFT rule 19). So f+1 members of a coalition can call for the next view that a
member leads, and skip all honest leaders in between. They repeat that whenever an honest validator
calls for a new leader.

The members also ignore the requests that they oppose, and any proposal with such a request. If the
honest validators are no quorum by themselves, that request is never decided. If they are one, each
view change is a race between an honest leader's proposal and the members' next call.

A coalition of up to f members can neither force a view change nor block a quorum. It only delays a
request until the member that leads is replaced.

The members also censor a request to remove one of them. Whether they sign such a request is decided
in ``ByzantineFault``.
"""

from collections.abc import Collection, Iterable
from typing import ClassVar, Final

from consensus.effects import Effect
from consensus.events import Event, Receive
from consensus.messages import Message, Proposal, Request
from consensus.types import NodeId, Sequence, View
from nodes.byzantine.attacker import Attacker
from nodes.byzantine.base import SENDING, Behaviour
from nodes.byzantine.sampling import Drawn, Sampling
from nodes.ledger.governance.validators import ValidatorUpdate
from nodes.ledger.transactions import TRANSFERS, decode, decode_body

PAYMENTS: Final = (*sorted(TRANSFERS), "PAYMENT_QUEUE")


class Coalition(Behaviour):
    """A member of a coalition that holds the lead and keeps the targeted requests out."""

    OPTIONS: ClassVar[tuple[str, ...]] = ("clients", "transactions")
    SAMPLING = Sampling(Drawn.SOMETIMES)
    SHARES_KEYS = True
    TAKES_LEAD = True
    DEFENDS_MEMBERS = True
    CENSORS = True
    STEADY = True
    IDLE = "it received no transaction of the types and senders that it targets"
    DEFAULT_TYPES: ClassVar[tuple[str, ...]] = ()
    """The targeted transaction types if the scenario names none; empty means all."""

    def __init__(self, attacker: Attacker) -> None:
        super().__init__(attacker)
        self._joins_early: Final = attacker.protocol.conduct(attacker.parameters).joins_early
        """Whether honest validators join a view change once f+1 others have called for it."""
        self._call: Message | None = None
        """The peer's view-change message that has just arrived, until ``_called_view`` reads it."""

    @property
    def members(self) -> list[NodeId]:
        """The members that are in the validator set."""
        return [id_ for id_ in self.attacker.options.members if id_ in self.attacker.committee]

    # -- keeping requests out ---------------------------------------------------------

    @classmethod
    def selects(
        cls, clients: Collection[str], transactions: Collection[str], party: str, type_: str
    ) -> bool:
        """Whether a transaction is targeted. It must match both options, so that a coalition can
        aim at one party's bids, say. An empty option matches everything."""
        types = transactions or cls.DEFAULT_TYPES
        return (not clients or party in clients) and (not types or type_ in types)

    def opposes(self, request: Request) -> bool:
        """Whether the members keep ``request`` out of all blocks."""
        return self.is_target(request) or self.removes_member(request)

    def removes_member(self, request: Request) -> bool:
        """Whether ``request`` removes a member, and has enough signatures to succeed."""
        if removed_by(request.operation) not in self.members:
            return False
        transaction = decode(request.operation)
        assert transaction is not None
        signatures = 1 + len(request.cosignatures) + len(transaction.approvers)
        return signatures >= self.attacker.committee.quorum

    def inbound(self, event: Event) -> Iterable[Event]:
        if not isinstance(event, Receive):
            return (event,)
        message = event.message
        self.hear(message)
        # ``changes[0]`` is the protocol's call for a new leader, such as PBFT's VIEW-CHANGE.
        if isinstance(message, self.attacker.protocol.changes[0]):
            self._call = message
        if any(map(self.opposes, requests_in(message))):
            return ()
        return (event,)

    # -- holding the lead -------------------------------------------------------------

    def wanted_view(self, height: Sequence, view: View) -> View:
        """Return the next view that a member leads, if the members can get there; else ``view``."""
        wanted = max(view, self._called_view(height, view))
        if not self.skips_honest_leaders(wanted):
            return view
        for later in range(wanted, wanted + self.attacker.committee.n):
            if self.attacker.leader(later) in self.members:
                return later
        return view

    def _called_view(self, height: Sequence, view: View) -> View:
        """Return the view for which a peer has just called, or ``view`` if none has.

        Members follow even a single call. Its sender has stopped voting in the present view, and
        the uncensored requests may need that vote.
        """
        attacker, call = self.attacker, self._call
        self._call = None
        if call is None or call.epoch != attacker.committee.epoch:
            return view
        called, sequence = call.slot()
        if attacker.protocol.rounds and sequence != height + 1:
            return view
        # The call is unverified and may be corrupt, so it moves the view by one rotation at most.
        return min(called, view + attacker.committee.n)

    def skips_honest_leaders(self, view: View) -> bool:
        """Whether the members can get the others past an honest leader of ``view``."""
        committee, count = self.attacker.committee, len(self.members)
        if not any(leader in self.members for leader in committee.leaders):
            return False  # Every view has an honest leader, so a later one gains nothing.
        if count >= (committee.weak_quorum if self._joins_early else committee.quorum):
            return True
        # The members are too few to pull the others along, who move on only at their own time-outs.
        # That is slow, so the members leave a view only after one has failed, and only if no quorum
        # can form without them.
        return view > 0 and count > committee.n - committee.quorum

    def outbound(self, now_us: int, effects: list[Effect]) -> list[Effect]:
        return [effect for effect in effects if not self._elects_honest_leader(effect)]

    def _elects_honest_leader(self, effect: Effect) -> bool:
        """Whether ``effect`` sends a view-change message for a view with an honest leader that the
        members could skip. The node's unmodified protocol sends those when its timer expires."""
        attacker = self.attacker
        if not (
            isinstance(effect, SENDING) and isinstance(effect.message, attacker.protocol.changes[0])
        ):
            return False
        view = effect.message.slot()[0]
        return self.skips_honest_leaders(view) and attacker.leader(view) not in self.members


def removed_by(operation: bytes) -> NodeId | None:
    """The validator that an encoded transaction removes, if any."""
    body = decode_body(operation)
    return body.validator if isinstance(body, ValidatorUpdate) and body.change == "remove" else None


def requests_in(message: Message) -> tuple[Request, ...]:
    """The requests that a message submits or proposes."""
    if isinstance(message, Request):
        return (message,)
    if isinstance(message, Proposal) and message.batch is not None:
        return message.batch.requests
    return ()
