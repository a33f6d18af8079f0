"""Chooses which of a buyer's two cash accounts pays for a purchase.

A buyer may have a *usual* cash account and a *named* one, which the scenario's action (*verb*)
mentions. The usual account pays if it can; otherwise the named one does. This can't be decided
before the run, because coupons and other workloads also pay into the accounts. So the dispatcher
asks this module when the purchase's *step* (one planned transaction) is about to be sent.

The difficulty is that a proposal or bid names its cash account when it is sent, but the ledger
takes the price only later. The usual account may be funded in between, and should then pay. So the
choice waits for payments that are already sent, or that are *deferred* because their sender is
unresponsive.
"""

from collections.abc import Collection, Mapping
from typing import Final

from msgspec.structs import replace

from chainsim.simulation.dispatch.funds import Funds
from chainsim.simulation.dispatch.interface import Alarm, Effect
from chainsim.simulation.dispatch.resending import Resending
from chainsim.simulation.dispatch.steps import DispatchStep, Sender
from chainsim.simulation.dispatch.verb_progress import VerbProgress
from consensus.types import NodeId
from nodes.ledger import transactions as tx
from nodes.ledger.outcomes.deals import PAYOUTS
from scenarios.plan.fallback import paid_by_fallback
from scenarios.plan.order import stated_debits
from scenarios.plan.refusal_causes import Key
from scenarios.verbs.spec import Fallback

GRACE_US: Final = 100_000
"""The time for which an unfunded purchase waits for payments that are sent at the same moment."""
MAX_GRACES: Final = 20
"""How often that wait may be repeated while payments that would cover the price are in flight. The
limit keeps a slow payer from holding up the steps behind the purchase."""

_COUPONS: Final[list[Key]] = [("type", name) for name in sorted(PAYOUTS)]
"""The keys under which coupon and redemption steps are looked up. These steps don't list the
accounts that they pay, so any of them may fund the buyer."""


class Purchases:
    """Chooses the cash account of each step that has a ``fallback``."""

    def __init__(
        self,
        clients: Mapping[NodeId, Sender],
        progress: VerbProgress,
        resending: Resending,
        funds: Funds,
        effects: list[Effect],
    ) -> None:
        """``clients`` are asked for their unanswered steps. Timers are appended to ``effects``."""
        self._clients: Final = clients
        self._progress: Final = progress
        self._resending: Final = resending
        self._funds: Final = funds
        self._effects: Final = effects
        self.offline: Collection[NodeId] = ()
        """The clients that can't reach a live quorum. Their payments don't count as in flight."""

    def wait(self, now_us: int, step: DispatchStep) -> DispatchStep | None:
        """Make a step that is ready to be sent wait until its cash account can be chosen.

        Returns None if the step can be sent now, the earlier deferred step if it must wait for one,
        or the step itself if it only waits for ``GRACE_US``.
        """
        fallback = step.plan.fallback
        if fallback is None or self._has_price(fallback.usual_account, fallback):
            return None
        run = self._progress.run_of(step)
        usual_can_pay = self._can_pay(fallback.usual_account, fallback)
        named_can_pay = self._can_pay(fallback.named_account, fallback)
        if run.is_overdue or (usual_can_pay and not named_can_pay):
            return None
        if step.place is not None:  # The step keeps its planned order among other steps.
            # Wait for an earlier, deferred payment that could change which account pays.
            keys = [("account", fallback.named_account), *_COUPONS]
            usual_keys = [("account", fallback.usual_account)]
            if named_can_pay:
                keys += usual_keys
            if provider := self._resending.deferred_before(step, keys):
                step.follow(provider)
                step.waited_for = provider.index
                return provider
            if self._resending.deferred_before(step, usual_keys):
                return None  # Only the usual account can still be funded, so there is no choice.

        # Wait briefly for payments: once in any case, and again while enough money is in flight.
        if now_us < run.grace_until_us:
            return step
        has_named_price = self._has_price(fallback.named_account, fallback)
        awaits_payment = usual_can_pay or (named_can_pay and not has_named_price)
        if run.graces >= (MAX_GRACES if awaits_payment else 1):
            return None
        run.graces += 1
        run.grace_until_us = now_us + GRACE_US
        self._effects.append(Alarm(run.grace_until_us, "grace", step))
        return step

    def operation(self, step: DispatchStep) -> bytes:
        """The transaction of a verb's step as it would be sent now."""
        fallback = step.plan.fallback
        if fallback is None or self._can_pay(fallback.usual_account, fallback):
            return step.plan.operation
        if self._can_pay(fallback.named_account, fallback):
            return paid_by_fallback(step.plan).encode()
        return step.plan.operation

    def on_offered(self, step: DispatchStep) -> None:
        """Once a trade's proposal is sent, record its chosen accounts in the trade's DVP_ACCEPT
        step. If the ledger refuses that step, it is sent again when those accounts are funded."""
        if step.plan.fallback is None or step.place is None:
            return
        proposal = tx.decode_body(step.operation)
        if not isinstance(proposal, tx.DvpPropose):
            return
        debits = stated_debits(proposal)
        for later in self._progress.run_of(step).steps:
            if later.place and later.plan.type == "DVP_ACCEPT" and later.debits != debits:
                self._funds.on_ended(later)
                later.place = replace(later.place, debits=debits)
                self._funds.on_due(later)

    def _has_price(self, account: str, fallback: Fallback) -> bool:
        return self._funds.free(account, fallback.currency) >= fallback.price

    def _can_pay(self, account: str, fallback: Fallback) -> bool:
        """Whether an account has the price, or will have it if the payments under way succeed."""
        missing = fallback.price - self._funds.free(account, fallback.currency)
        return missing <= 0 or self._incoming_amount(account, fallback.currency) >= missing

    def _incoming_amount(self, account: str, currency: str) -> int:
        """The total, in minor units, that sent but unanswered steps will pay into an account."""
        total = 0
        for client, sender in self._clients.items():
            if client in self.offline:
                continue
            for step in sender.unanswered():
                if step.executed_us > step.sent_us:  # Executed, so already part of the balance.
                    continue
                for leg in self._legs(step):
                    if (leg.target, leg.amount.asset) == (account, currency):
                        total += leg.amount.amount
        return total

    def _legs(self, step: DispatchStep) -> tuple[tx.Leg, ...]:
        """The amounts that a step transfers. For a sale, they are read from its proposal."""
        operation = step.operation
        if step.plan.verb and step.plan.type in ("DVP_ACCEPT", "DVP_SETTLE"):
            run = self._progress.runs.get(step.plan.run_id)
            operation = run.steps[0].operation if run else operation
        body = tx.decode_body(operation)
        return body.legs() if body else ()
