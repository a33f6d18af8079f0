"""Declares generators of market activity, and the cursor with which they add transactions.

The ``market`` workload fuzzes the ledger with random deals. Its plan is a list of *rounds*:
instants at which transactions are sent, several in each business day. A generator plans the life
cycle of one deal, such as an auction, by moving a ``Cycle`` through the rounds.
"""

from collections.abc import Callable, Sequence
from datetime import date
from typing import Final

import msgspec

from nodes.ledger import transactions as tx
from nodes.ledger.values.records import Series
from nodes.ledger.versions import RULES_V1
from scenarios.workload.market.near_misses import draw_near_miss, draw_restriction_pair
from scenarios.workload.market.participants import Lot, Trader
from scenarios.workload.market.plan import ROUNDS_PER_DAY, Draft, Plan

MAX_UNITS: Final = 5
"""The largest ordinary lot, in units of the denomination."""

TRADERS: Final = ("two traders",)
ISSUER: Final = (*TRADERS, "a ministry")
"""The usual prerequisites of a generator, for ``Feature.needs``."""


class Feature(msgspec.Struct, frozen=True):
    """A generator of one kind of market activity, such as auctions, and its prerequisites."""

    draw: Callable[[Cycle], None]
    """Plans one deal, beginning at the cursor's round."""
    kinds: str
    """The transaction types that the generator sends, separated by spaces."""
    rounds: int
    """The usual number of rounds that the generator needs, so that it can start early enough."""
    needs: tuple[str, ...] = ()
    """The keys of ``features.NEEDS`` that genesis must satisfy."""
    weight: int = 1
    """The relative probability that this generator is chosen."""
    succeeds: bool = True
    """False if the ledger must refuse every transaction of this generator."""
    since: int = RULES_V1
    """The first version of the ledger's rules under which the generator is used by default. Adding
    a generator thus doesn't change the transactions that an older scenario's seed produces."""


class Cycle:
    """A cursor that adds a sequence of related transactions to the plan, round by round. At random
    it also adds near misses: attempts with one thing wrong."""

    def __init__(self, plan: Plan, round_: int) -> None:
        self.plan: Final = plan
        # Start at `round_`, or at the next round in which the ledger is not paused.
        self.round = round_ - 1
        self.wait()

    @property
    def day(self) -> int:
        """The business day of the current round, counted from 0."""
        return self.round // ROUNDS_PER_DAY

    @property
    def today(self) -> date:
        return self.plan.date_of(self.day)

    def branch(self) -> Cycle:
        """A second cursor at this round, for steps that run in parallel."""
        return Cycle(self.plan, self.round)

    def wait(self, rounds: int = 1) -> None:
        """Advance by ``rounds``, then past any rounds in which the ledger is paused."""
        self.round += rounds
        while self.round in self.plan.paused:
            self.round += 1

    def wait_for_day(self, day: int) -> None:
        """Advance until business day ``day`` is open."""
        self.wait(max(0, day * ROUNDS_PER_DAY + 1 - self.round))

    def keep_day(self, rounds: int = 1) -> None:
        """Advance until the next ``rounds`` rounds lie within one open business day."""
        assert rounds < ROUNDS_PER_DAY
        # The first round of a day is the one that opens it, so it doesn't count as open.
        while any(
            round_ % ROUNDS_PER_DAY == 0 or round_ in self.plan.paused
            for round_ in range(self.round, self.round + rounds)
        ):
            self.round += 1

    def misses(self) -> bool:
        """Decide at random whether to add a deliberately faulty transaction."""
        return self.plan.stream.chance(self.plan.near_misses)

    def add(self, sender: str, body: tx.AnyBody, *cosigners: str) -> None:
        """Add a transaction to the current round, without faulty variants."""
        self.plan.add(self.round, Draft(sender, body, cosigners))

    def put(self, sender: str, body: tx.AnyBody, *cosigners: str) -> None:
        """Add a transaction to the current round, perhaps with a faulty variant of it."""
        draft = Draft(sender, body, cosigners)
        if self.misses():
            self.plan.add(self.round, draw_near_miss(self.plan, draft))
        self.plan.add(self.round, draft)

    def send(
        self, sender: str, body: tx.AnyBody, *cosigners: str, affects: Sequence[Trader] = ()
    ) -> None:
        """Add a transaction and advance a round. At random, also send it altered, early, twice, or
        while one of the traders in ``affects`` is restricted."""
        plan, draft = self.plan, Draft(sender, body, cosigners)
        # If the ledger was paused in the last two rounds, sometimes try the transaction then too.
        if self.round - 2 in plan.paused and self.round - 1 in plan.paused and self.misses():
            plan.add(self.round - 2, draft)
        steps = [draft]
        if self.misses():
            match plan.pick("variant", "variant", "variant", "early", "repeated", "restricted"):
                case "early":
                    plan.add(self.round - 2, draft)
                case "repeated":
                    steps = [draft, draft]
                # A freeze, bar or suspension comes first. The transaction is sent while it is in
                # force, and again after it is lifted.
                case "restricted" | "variant" if affects and plan.one_in(3):
                    impose, lift = draw_restriction_pair(plan, plan.stream.pick(affects))
                    steps = [impose, draft, lift, draft]
                case _:
                    steps = [draw_near_miss(plan, draft), draft]
        for step in steps:
            plan.add(self.round, step)
            self.wait()

    def wrong(self, sender: str, bodies: Sequence[tx.AnyBody], *cosigners: str) -> bool:
        """Add a random subset of the faulty ``bodies`` to this round; True if any was added."""
        # Of several bodies, each is chosen only half as often as a single one would be.
        chosen = [
            body for body in bodies if self.misses() and self.plan.one_in(min(2, len(bodies)))
        ]
        for body in chosen:
            self.add(sender, body, *cosigners)
        return bool(chosen)

    def wrong_first(self, sender: str, bodies: Sequence[tx.AnyBody], *cosigners: str) -> None:
        """Add a random subset of the faulty ``bodies`` and, if any, advance a round."""
        if self.wrong(sender, bodies, *cosigners):
            self.wait()

    def cash(self, minor: int) -> tx.Money:
        """An amount of the home currency."""
        return tx.Money(self.plan.genesis.currency, minor)

    def fund(self, account: str, minor: int, currency: str = "") -> bool:
        """Make sure that an account has ``minor`` units of cash for a deal. Set them aside from its
        opening balance, or else add a transaction that mints them. Return whether it minted."""
        currency = currency or self.plan.genesis.currency
        participants, key = self.plan.participants, (account, currency)
        if participants.unspent.get(key, 0) >= minor:
            participants.unspent[key] -= minor
            return False
        # `sbp` is the central bank.
        self.add(participants.sbp, tx.CashMint(account=account, amount=tx.Money(currency, minor)))
        return True

    def lot(self, series: Series | None = None) -> Lot | None:
        """Reserve part or all of a trader's opening balance of ``series``, by default of any series
        that doesn't mature during the workload. None if there is no such balance."""
        plan, participants = self.plan, self.plan.participants
        last = plan.date_of(plan.days)
        choices = [series] if series else [s for s in plan.genesis.series if s.maturity_date > last]
        held = [(trader, item) for item in choices for trader in participants.holders(item)]
        if not held:
            return None
        holder, series = plan.stream.pick(held)
        key = (holder.securities, series.id)
        amount = participants.unspent[key]
        if not plan.one_in(4):
            amount = min(amount, series.denomination * plan.stream.between(1, MAX_UNITS))
        participants.unspent[key] -= amount
        return Lot(holder, series, amount)
