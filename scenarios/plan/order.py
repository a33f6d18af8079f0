"""The order of the plan: which earlier steps must have a result before a step is sent.

The plan is cut into rounds. Each DAY_OPEN is a round. So is each instant with an operator's step,
and so is the business between two of them: orders, bids, trades and payments. A step waits for all
earlier rounds. Within its round, it waits for the earlier steps on its deal or on its accounts.
Steps of one instant race, except that a deal is opened first.

``chainsim.simulation.dispatch`` follows this order, and the check ``step-order`` verifies it.
"""

from __future__ import annotations

from collections import Counter, defaultdict, deque
from collections.abc import Iterable, Iterator
from itertools import groupby
from operator import attrgetter
from typing import Final, NamedTuple

import msgspec

from nodes.ledger import transactions as tx
from nodes.ledger.genesis import Genesis
from scenarios.workload.base import Submission


class Subjects(NamedTuple):
    """The deal and the accounts that a step of business concerns."""

    accounts: tuple[str, ...] = ()
    deal: str = ""
    """A name for the trade, the queued payment or the sealed bid; empty if there is none."""
    opens: bool = False
    """Whether the other steps of the deal refer to this one."""

    def rank_in_deal(self, at_us: int) -> int:
        """The rank of a step with this planned time; it waits for lower ones of its deal."""
        return 2 * at_us + (not self.opens)


class Place(msgspec.Struct, frozen=True, gc=False):
    """A step's place in the order of the plan."""

    round: int
    subjects: Subjects | None
    """None for an operator's step."""
    overlap_us: int = 0
    """The step doesn't wait for steps on its accounts that are planned up to this much earlier."""


def subjects_of(party: str, body: tx.Body | None) -> Subjects | None:
    """The subjects that a step of business names; None for an operator's step."""
    match body:
        case tx.Transfer():
            return Subjects((body.source, body.target))
        case tx.CashMint() | tx.CashBurn():
            return Subjects((body.account,))
        case tx.PaymentQueue():
            deal = f"payment {body.id}" if body.id else ""
            return Subjects((body.source, body.target), deal, opens=True)
        case tx.PaymentCancel() if "#" not in body.id:  # else the ledger chose the id
            return Subjects(deal=f"payment {body.id}")
        case tx.DvpPropose(delivery=delivery, payment=payment):
            accounts = delivery.source, delivery.target, payment.source, payment.target
            return Subjects(accounts, f"trade {body.id}", opens=True)
        case tx.DvpAccept() | tx.DvpMatch() | tx.DvpSettle() | tx.DvpCancel():
            return Subjects(deal=f"trade {body.id}")
        case tx.BidCommit():
            return Subjects(deal=f"bid {body.auction} {party} {body.reference}", opens=True)
        case tx.BidReveal():
            deal = f"bid {body.auction} {party} {body.reference}"
            return Subjects((body.cash_account, body.securities_account), deal)
        case tx.Bid() | tx.Subscribe() | tx.Tender():
            return Subjects((body.cash_account, body.securities_account))
        case tx.Noop():
            return Subjects()
    return None


def body_of(step: Submission) -> tx.Body | None:
    """The body of a planned transaction; None if it is malformed."""
    transaction = tx.decode(step.operation)
    return transaction.body if transaction else None


def places(plan: Iterable[Submission], genesis: Genesis, overlap_us: int) -> Iterator[Place | None]:
    """Yield the place of each step of a plan, or None for a step that is unordered.

    ``overlap_us`` is the time in which a healthy network gives a result. Steps that may overlap
    don't wait for such recent ones on their accounts, so that the order limits no load.
    """
    round_, is_round_open = 0, False
    accounts_of: dict[str, tuple[str, ...]] = {}
    funds = _Funds(genesis, overlap_us)
    for _, group in groupby(plan, attrgetter("at_us")):
        steps = [(it, None if it.ordering == "none" else body_of(it)) for it in group]
        named = [subjects_of(step.party, body) for step, body in steps]
        is_operated = any(
            step.ordering == "round" or (subjects is None and step.type != "DAY_OPEN")
            for (step, _), subjects in zip(steps, named, strict=True)
            if step.ordering != "none"
        )
        is_round_open &= not is_operated
        for (step, body), subjects in zip(steps, named, strict=True):
            if step.ordering == "none":
                yield None
                continue
            round_ += step.type == "DAY_OPEN" or not is_round_open
            is_round_open = step.type != "DAY_OPEN"
            if subjects is not None and subjects.deal:
                accounts = subjects.accounts or accounts_of.get(subjects.deal, ())
                accounts_of.setdefault(subjects.deal, accounts)
                subjects = subjects._replace(accounts=accounts)  # noqa: PLW2901
            is_funded = not isinstance(body, tx.Transfer) or funds.transfer(step.at_us, body)
            overlaps = is_funded and step.ordering == "overlapping"
            yield Place(round_, subjects, overlap_us if overlaps else 0)
        is_round_open &= not is_operated


class _Funds:
    """Estimates, from genesis and the planned transfers, what each account is sure to hold."""

    def __init__(self, genesis: Genesis, overlap_us: int) -> None:
        self._overlap_us: Final = overlap_us
        self._assured: Final = Counter[tuple[str, str]]()
        """By account and asset: the balance without the recent credits."""
        self._recent: Final[dict[tuple[str, str], deque[tuple[int, int]]]] = defaultdict(deque)
        """By account and asset: (planned time, amount) of the credits that may be under way."""
        for balance in genesis.balances:
            self._assured[balance.account, balance.asset] += balance.amount * (
                not balance.frozen_by
            )

    def transfer(self, at_us: int, body: tx.Transfer) -> bool:
        """Note a transfer, and return whether it is funded without the recent credits."""
        asset, amount = body.amount.asset, body.amount.amount
        source = body.source, asset
        recent = self._recent[source]
        while recent and recent[0][0] < at_us - self._overlap_us:
            self._assured[source] += recent.popleft()[1]
        self._assured[source] -= amount
        self._recent[body.target, asset].append((at_us, amount))
        return self._assured[source] >= 0
