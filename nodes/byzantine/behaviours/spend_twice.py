"""A coalition takes the lead, and forks the ledger between two payments of one payer.

This is a double-spending attack by Byzantine validators, the coalition's *members*. They hold back
a payer's next payment until a second one arrives, and then *split* a block: some honest validators
get a version with the first payment, and the others a version with the second. The coalition
attacks only this one pair of payments.
"""

from collections.abc import Iterable
from typing import Final

from msgspec.structs import replace

from consensus.effects import Effect
from consensus.events import Event, Receive
from consensus.messages import Batch, CertifiedBatch, Message, Proposal, Request, Statement, Vote
from consensus.types import Digest, NodeId, Sequence, View
from nodes.byzantine.attacker import Attacker
from nodes.byzantine.base import Rewriter, put_bounded
from nodes.byzantine.coalition import PAYMENTS, Coalition, requests_in
from nodes.byzantine.forging.split_block import SplitBlock
from nodes.effects import BlockExecuted
from nodes.entry import EntryRequest

MAX_REMEMBERED: Final = 4_096
"""Maximum number of executed payments that are remembered."""


class SpendTwice(Coalition, Rewriter):
    """Keeps a payer's first payment out until a second one arrives, and then splits one block.

    The *victims* are the fewest honest validators that make a quorum together with the members.
    They get the block with the second payment. The leading member sends each side the votes of all
    members for that side's block. With n validators and a quorum of Q, it takes 2Q - n members to
    get both blocks decided; their conflicting votes are then proof of their guilt.

    The members try again in each view until one of the payments is executed. After that they follow
    the chain of the larger side, and hold back no more payments.
    """

    NAME = "spend-twice"
    DEED = "signed two blocks with different payments of one payer"
    DEFAULT_TYPES = PAYMENTS
    STOPPED_BY = (1, 34)  # the numbered PBFT rules that defend against it
    ATTACKS_WITH = (Statement,)
    CONFLICTS = True
    NO_ATTACK = "no member proposed a block while two payments of one payer were waiting"

    def __init__(self, attacker: Attacker) -> None:
        super().__init__(attacker)
        self._payments: Final[dict[str, dict[int, Request]]] = {}
        """Up to two unexecuted payments of each payer, by request number."""
        self._executed: Final[dict[Digest, None]] = {}
        """The digests of recently executed payments, so that a retransmission is not held back."""
        self._heard_us: Final[dict[NodeId, int]] = {}
        """When each validator was last heard from."""
        self._split: Proposal | None = None
        """The members' own proposal in their latest attempt at a fork."""
        self._is_over = False
        self._versions: SplitBlock | None = None
        """The versions of the last block that this member has split itself."""

    def opposes(self, request: Request) -> bool:
        """The coalition also keeps out any request that would remove one of its members."""
        return self.removes_member(request)

    def skips_honest_leaders(self, view: View) -> bool:
        return not self._is_over and super().skips_honest_leaders(view)

    # -- waiting for two payments -----------------------------------------------------

    def inbound(self, event: Event) -> Iterable[Event]:
        if self._is_over or not isinstance(event, Receive):
            return super().inbound(event)
        message = event.message
        if message.sender in self.attacker.committee and not isinstance(message, Request):
            self._heard_us[message.sender] = event.now_us
        payments = self._open_payments(message)
        if not payments:
            return super().inbound(event)
        if isinstance(message, Proposal) and message.sender in self.members:
            if self._is_new_attempt(message):
                self._split = message
            return (event,)
        ready = [request for payment in payments for request in self._hold(payment)]
        return [Receive(event.now_us, request) for request in ready]

    def _open_payments(self, message: Message) -> list[Request]:
        """The targeted payments in ``message`` that are not executed yet."""
        targets = filter(self.is_target, requests_in(message))
        return [payment for payment in targets if payment.digest not in self._executed]

    def _hold(self, payment: Request) -> list[Request]:
        """Hold back a payment. Once its payer has two, return both in order of request number."""
        held = self._payments.setdefault(payment.sender, {})
        if len(held) < 2:
            held.setdefault(payment.number, payment)
        if len(held) < 2:
            return []
        return [held[number] for number in sorted(held)]

    def outbound(self, now_us: int, effects: list[Effect]) -> list[Effect]:
        for effect in effects:
            if isinstance(effect, BlockExecuted):
                self._forget(effect.block.batch)
        done = Rewriter.outbound(self, now_us, Coalition.outbound(self, now_us, effects))
        if self._versions is not None:
            done += self._versions.release()
        return done

    def _forget(self, executed: Batch) -> None:
        """Stop holding the executed payments. If a block was split, the attack is then over."""
        for payment in filter(self.is_target, executed.requests):
            self._is_over = self._split is not None
            put_bounded(self._executed, payment.digest, None, MAX_REMEMBERED)
            self._payments.get(payment.sender, {}).pop(payment.number, None)

    # -- splitting the block ----------------------------------------------------------

    def hear(self, message: Message) -> None:
        if self._versions is not None:
            self._versions.hear(message)

    def rewrite(self, to: NodeId, message: Message) -> list[Message]:
        if isinstance(message, CertifiedBatch) and self._split is not None:
            # Withhold the proof that one version is decided: the victims would abandon theirs.
            return [] if message.sequence == self._split.sequence else [message]
        if not isinstance(message, Proposal | Vote):
            return [message]
        is_own = message.sender == self.attacker.id
        if is_own and isinstance(message, Proposal) and self._is_new_attempt(message):
            self._try_to_split(message)
        split = self._split
        if split is None or (message.epoch, message.slot()) != (split.epoch, split.slot()):
            return [message]
        if self._versions is None or split.sender != self.attacker.id:
            # Only the leader sends the members' votes for a split block; other members send theirs
            # only to it. A validator keeps a sender's first vote, which might be the wrong version.
            return [message] if to == split.sender else []
        if not is_own:
            return []  # relaying would show one side what the other has
        return self._versions.in_place_of(message, to)

    def _is_new_attempt(self, proposal: Proposal) -> bool:
        """Whether the attack goes on, and no block has been split since this leader took over."""
        justification = self.attacker.protocol.justification
        if justification is not None and justification(proposal)[1]:
            return False  # it repeats a prepared block, so honest validators accept no rival
        if self._split is None:
            return True
        return not self._is_over and self._turn_of(proposal) > self._turn_of(self._split)

    def _turn_of(self, proposal: Proposal) -> tuple[int, Sequence, View]:
        """Return a sort key that grows with each change of leader. It includes the height if the
        protocol counts views from 0 again after each block, as QBFT does."""
        height = proposal.sequence if self.attacker.protocol.rounds else 0
        return proposal.epoch, height, proposal.view

    def _try_to_split(self, proposal: Proposal) -> None:
        payments = self._open_payments(proposal)
        if proposal.batch is None or not payments:
            return
        self._split = proposal
        rival = self._rival(proposal.batch, payments[0])
        self._versions = SplitBlock(self.attacker, proposal, rival, self._victims())

    def _rival(self, batch: Batch, first: Request) -> Batch:
        """The victims' block: ``batch`` with the payer's other payment in place of ``first``."""
        requests = [request for request in batch.requests if request is not first]
        for held in self._payments.get(first.sender, {}).values():
            second = held.unwrapped() if isinstance(held, EntryRequest) else held
            if second not in batch.requests:
                requests.append(second)
                break
        return replace(batch, requests=tuple(requests))

    def _victims(self) -> list[NodeId]:
        """Choose the honest validators that get the rival block. The attack needs all of their
        votes, so take those heard from most recently, which are the likeliest to be running."""
        committee, members = self.attacker.committee, self.members
        honest = [id_ for id_ in committee.ids if id_ not in members]
        honest.sort(key=lambda id_: self._heard_us.get(id_, -1))
        return honest[-max(1, committee.quorum - len(members)) :]
