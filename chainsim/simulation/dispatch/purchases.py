"""Chooses which of a buyer's two cash accounts pays for a purchase.

The *usual* account pays if it can. The fallback is the *named* account, which the scenario's action
(*verb*) mentions. ``scenarios.verbs.cash_accounts`` picks both before the run, but can't know what
coupons and other workloads will pay into them. So the ledger's balances decide.

A proposal or a bid fixes its cash account before the ledger takes the price. The usual account must
keep every purchase that it could still have paid by then. So the choice waits for the payments that
are under way, or that an unresponsive party holds up.
"""

from __future__ import annotations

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
from scenarios.plan.fallback import paid_by_fallback
from scenarios.plan.order import stated_debits
from scenarios.plan.refusal_causes import Key
from scenarios.verbs.spec import Fallback

GRACE_US: Final = 100_000
"""The time for which an unfunded purchase waits for payments that are sent at the same moment."""
MAX_GRACES: Final = 20
"""How often that wait may be repeated while the price is under way. The limit keeps a slow
payer from holding up the steps behind the purchase."""

_COUPONS: Final[list[Key]] = [("type", "COUPON_PAY"), ("type", "REDEEM")]
"""The keys of the steps that pay into accounts which they don't name."""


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
        """``clients`` have all submissions without a result. Alarms are appended to ``effects``."""
        self._clients: Final = clients
        self._progress: Final = progress
        self._resending: Final = resending
        self._funds: Final = funds
        self._effects: Final = effects
        self.offline: Collection[NodeId] = ()
        """The clients that can't reach a quorum that works. Their payments are not under way."""

    def wait(self, now_us: int, step: DispatchStep) -> DispatchStep | None:
        """Make a step whose turn has come wait until its cash account can be chosen. Returns the
        deferred step that it waits for, or the step itself if it only waits for ``GRACE_US``."""
        fallback = step.plan.fallback
        if fallback is None or self._has_price(fallback.usual_account, fallback):
            return None
        run = self._progress.run_of(step)
        usual_can_pay = self._can_pay(fallback.usual_account, fallback)
        named_can_pay = self._can_pay(fallback.named_account, fallback)
        if run.is_overdue or (usual_can_pay and not named_can_pay):
            return None
        if step.place is not None:
            keys = [("account", fallback.named_account), *_COUPONS]
            usual_keys = [("account", fallback.usual_account)]
            if named_can_pay:
                keys += usual_keys
            if provider := self._resending.deferred_before(step, keys):
                step.follow(provider)
                step.waited_for = provider.index
                return provider
            if self._resending.deferred_before(step, usual_keys):
                return None  # Only the usual account may get the price, as for any other purchase.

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
        """Tell the acceptance of a trade which account it debits, because a refused one is sent
        again only once its debits are funded."""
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
        return missing <= 0 or self._under_way(account, fallback.currency) >= missing

    def _under_way(self, account: str, currency: str) -> int:
        """The minor units that the submissions without a result pay into an account."""
        total = 0
        for client, sender in self._clients.items():
            if client in self.offline:
                continue
            for step in sender.unanswered():
                if step.executed_us > step.sent_us:  # The balance has it already.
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
