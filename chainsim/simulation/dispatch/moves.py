"""Helps the dispatcher to run a ``move``, which takes customers' holdings to a new custodian.

The dispatcher decides when each planned transaction (*step*) is sent. In a move, each customer has
a *lane*: the steps that open its new account and empty its old ones. ``lane.accounts`` lists the
old accounts, and the new one last. Balances aren't known in advance, so each transfer is rewritten
when it is sent, to take the whole free balance. An order of the licensor also takes the *holds*,
the amounts that contracts have reserved. What stays behind is a *leftover*.

A move must not evade a freeze:

- The ledger lets a forced transfer take frozen holdings. So none is sent out of a frozen account,
  or while a freeze of that account is in flight.
- If a freeze blocks all of a customer's holdings, the customer gets no new account.

One race remains. A FREEZE with ``wait = false``, or from a test or the dashboard, doesn't wait for
a transfer in flight. If that transfer then takes frozen holdings, a check fails.

Other steps normally skip past a move that waits for an unresponsive party. But a step that uses the
move's new account must wait, since the ledger would refuse it.
"""

from collections import Counter, defaultdict
from collections.abc import Iterable, Iterator
from typing import Final

from msgspec.structs import replace

from chainsim.simulation.dispatch.funds import Funds
from chainsim.simulation.dispatch.steps import DispatchStep
from chainsim.simulation.dispatch.verb_run import VerbRun
from nodes.block import Block
from nodes.ledger import transactions as tx
from nodes.ledger.settlement.restraint import lifted_accounts
from nodes.ledger.values.codes import E_FROZEN, OK
from nodes.ledger.values.contract_records import changes_of_holds
from scenarios.plan.order import body_of
from scenarios.plan.refusal_causes import ids_named_by
from scenarios.verbs.register import Register
from scenarios.verbs.spec import Lane, Leftover


class Moves:
    """Tracks the moves in progress, and the freezes that affect them."""

    def __init__(self, funds: Funds, register: Register) -> None:
        self._funds: Final = funds
        self._register: Final = register
        self._lanes: Final[dict[str, list[VerbRun]]] = {}
        """New account -> the lanes into it that have begun and not ended."""
        self._freezes: Final = defaultdict[str, set[tuple[str, str]]](set)
        """Account or party -> the orders on all of its holdings, as (authority, reference)."""
        self._orders: Final[dict[str, list[DispatchStep]]] = defaultdict(list)
        """Account -> the latest sent steps that freeze it, or that empty it by forced transfer."""
        self._withheld: Final[set[str]] = set()
        """The accounts that a move has not opened because of a freeze."""
        self._paid: Final[set[tuple[str, int]]] = set()
        """The series and number of each coupon whose payment has begun."""
        self._unbooked: set[tuple[str, str]] = set()
        """The holdings for which a move has sent a transfer that no block has debited yet."""
        self._substitutes: Final[dict[Lane, dict[tuple[str, str], str]]] = defaultdict(dict)
        """Lane -> (planned source account, asset) -> the account that is emptied in its place."""
        self._held: Final = Counter[tuple[str, str]]()
        """(account, asset) -> the sum of its holds."""

    def on_block(self, block: Block) -> None:
        for request, receipt in zip(block.batch.requests, block.receipts, strict=False):
            if receipt.data:
                for holding, change in changes_of_holds(receipt.data):
                    self._held[holding] += change
            if self._unbooked:
                self._unbooked -= {(p.account, p.asset) for p in receipt.postings if p.delta < 0}
            if receipt.type not in ("FREEZE", "UNFREEZE", "COUPON_PAY") or receipt.code != OK:
                continue
            body = tx.decode_body(request.operation)
            if isinstance(body, tx.CouponPay):
                self._paid.add((body.series, body.number))
            elif isinstance(body, tx.FreezeOrder) and body.amount is None:
                self._freezes[body.account or body.party].add((request.sender, body.order))
            elif isinstance(body, tx.UnfreezeOrder) and body.amount is None:
                for target in (body.account or body.party, *lifted_accounts(receipt.data)):
                    self._freezes[target].discard((request.sender, body.order))

    def _is_frozen(self, lane: Lane, account: str) -> bool:
        return bool(self._freezes[account] or self._freezes[lane.customer])

    def _movable(self, lane: Lane, account: str, asset: str) -> int:
        """The amount that a lane's transfer takes, unless the account is frozen."""
        held = self._held[account, asset] if lane.ends_holds else 0
        return self._funds.free(account, asset) + held

    def can_move(self, lane: Lane) -> bool:
        """Whether any old account of the lane has something to move and isn't frozen."""
        held = (
            account for account, asset in lane.old_holdings if self._movable(lane, account, asset)
        )
        return any(not self._is_frozen(lane, account) for account in held)

    def is_barred(self, step: DispatchStep) -> bool:
        """Whether a freeze rules out the step. That applies to opening a new account into which
        nothing could move, and to any step outside a move that uses an account left unopened so."""
        lane = step.plan.lane
        if lane is None:
            return bool(self._withheld) and self._has_unopened(ids_named_by(step.plan, step.place))
        if step.plan.type != "ACCOUNT_OPEN" or self.can_move(lane):
            return False
        return self._has_unopened(lane.accounts[:-1]) or any(
            self._is_frozen(lane, account) or self._funds.bound[account, asset, "frozen"]
            for account, asset in lane.old_holdings
        )

    def _has_unopened(self, names: Iterable[str]) -> bool:
        """Whether any of ``names`` is an account that a freeze has kept from being opened."""
        return not self._withheld.intersection(names) <= self._register.new_accounts

    def on_begun(self, lane: Lane, run: VerbRun) -> None:
        self._lanes.setdefault(lane.accounts[-1], []).append(run)

    def delayed_move_before(self, step: DispatchStep) -> DispatchStep | None:
        """Returns the pending step of an earlier move if ``step`` depends on it, and would
        otherwise overtake it. Returns None if there is none."""
        if not self._lanes:
            return None
        for account in ids_named_by(step.plan, step.place):
            for run in self._lanes.get(account, ()):
                delayed = run.current
                if run.failure or delayed is None or delayed.plan.at_us >= step.plan.at_us:
                    continue
                # ``step`` overtakes the move if that is stuck on an absent party, or if ``step``
                # takes no part in the usual ordering (it has no ``place``).
                overtakes = delayed.absent or step.place is None
                if overtakes and self._needs_lane(step, delayed.plan.lane):
                    return delayed
        return None

    def _needs_lane(self, step: DispatchStep, earlier: Lane | None) -> bool:
        """Whether ``step``, which uses the new account of the lane ``earlier``, must wait for
        it."""
        assert earlier is not None
        if lane := step.plan.lane:
            # Suppose that the earlier move is from A to B, and this one empties B. It must wait, or
            # it would miss what is still to arrive in B. But if it also empties A, it can go ahead,
            # which rescues the customer if B's custodian is unresponsive.
            takes_from_it = earlier.accounts[-1] in lane.accounts[:-1]
            return takes_from_it and not set(earlier.accounts) <= set(lane.accounts)
        # Any other step needs only the account to exist. If funds are missing, it is retried later.
        return earlier.accounts[-1] not in self._register.new_accounts

    def wait_for_move(self, step: DispatchStep) -> DispatchStep | None:
        """Make a step wait for a delayed move that it needs; return that move's current step."""
        if delayed := self.delayed_move_before(step):
            step.follow(delayed)
            if 0 <= delayed.index < step.index:
                step.waited_for = delayed.index
        return delayed

    def operation(self, step: DispatchStep) -> bytes:
        """Returns a move's encoded transaction for the present balances; b"" if nothing can
        move."""
        body, lane = body_of(step.plan), step.plan.lane
        if lane is None or not isinstance(body, tx.Transfer | tx.ForcedTransfer):
            return step.plan.operation
        body = replace(body, source=self._choose_source(lane, body))
        amount = self._movable(lane, body.source, body.amount.asset)
        if not amount or (
            self._is_frozen(lane, body.source) and isinstance(body, tx.ForcedTransfer)
        ):
            return b""
        return tx.Transaction(replace(body, amount=tx.Money(body.amount.asset, amount))).encode()

    def _choose_source(self, lane: Lane, body: tx.Transfer | tx.ForcedTransfer) -> str:
        """Returns the account from which a transfer should take its asset.

        That is normally the planned source. If it holds none of the asset, the transfer is
        redirected to another old account that holds some and has no transfer of its own.
        """
        asset, substitutes = body.amount.asset, self._substitutes.get(lane, {})
        if (body.source, asset) in substitutes or self._movable(lane, body.source, asset):
            return self._chosen_source(lane, body.source, asset)
        taken = {account for holding, account in substitutes.items() if holding[1] == asset}
        for account in lane.accounts[:-1]:
            if (
                account in lane.sources
                or account in taken
                or not self._movable(lane, account, asset)
            ):
                continue
            if not (self._is_frozen(lane, account) and isinstance(body, tx.ForcedTransfer)):
                return account
        return body.source

    def _chosen_source(self, lane: Lane, planned: str, asset: str) -> str:
        """Returns the substitute that was chosen for the account ``planned``, or else that
        account."""
        return self._substitutes.get(lane, {}).get((planned, asset), planned)

    def on_ended(self, lane: Lane, run: VerbRun) -> None:
        """Notes the end of a lane, and stores what it left behind in ``run.leftovers``."""
        account = lane.accounts[-1]
        if others := [other for other in self._lanes.pop(account, ()) if other is not run]:
            self._lanes[account] = others
        if run.failure == E_FROZEN:
            self._withheld.add(account)
        run.leftovers = tuple(self._leftovers(lane, run))
        self._substitutes.pop(lane, None)  # A repetition of the move may have an equal lane.

    def _leftovers(self, lane: Lane, run: VerbRun) -> Iterator[Leftover]:
        """Yields what remains in the lane's old accounts, including coupons that are still owed."""
        unpaid = {series for series, _ in set(lane.recorded) - self._paid}
        # The receipt code of each transfer. The first step opens the account, and later steps are
        # missing if the lane ended early.
        codes = {
            (self._chosen_source(lane, account, asset), asset): step.code
            for (account, asset), step in zip(lane.holdings, run.steps[1:], strict=False)
        }
        for account, asset in lane.old_holdings:
            code = codes.get((account, asset), "")
            # A real client may report a success before its block has changed the balance.
            is_under_way = code == OK and (account, asset) in self._unbooked
            if (free := self._funds.free(account, asset)) and not is_under_way:
                if self._is_frozen(lane, account):
                    yield Leftover(account, asset, free, "frozen")
                else:
                    yield Leftover(account, asset, free, "free", code or run.failure)
            for partition in ("frozen", "reserved"):
                if amount := self._funds.bound[account, asset, partition]:
                    yield Leftover(account, asset, amount, partition)
            if code == OK and asset in unpaid:
                yield Leftover(account, asset, 0, "coupon")

    def on_offered(self, step: DispatchStep) -> None:
        """Records a transfer or a freeze at the moment when it is handed to its client."""
        if step.plan.lane and isinstance(
            body := body_of(step.plan), tx.Transfer | tx.ForcedTransfer
        ):
            asset = body.amount.asset
            source = self._choose_source(step.plan.lane, body)
            if source != body.source:
                self._substitutes[step.plan.lane][body.source, asset] = source
            self._unbooked.add((source, asset))
        if account := self._account_under_order(step):
            under_way = [other for other in self._orders[account] if other.state == "sent"]
            self._orders[account] = [*under_way, step]

    def wait_for_rival(self, step: DispatchStep) -> DispatchStep | None:
        """Make a forced transfer wait for a freeze of its account that is under way, and vice
        versa. Returns that other order, if there is one."""
        for other in self._orders.get(self._account_under_order(step), ()):
            if other.state == "sent" and other.plan.type != step.plan.type:
                step.follow(other)
                return other
        return None

    def _account_under_order(self, step: DispatchStep) -> str:
        """Returns the account that the step freezes, or empties by a move's forced transfer, or
        ""."""
        if step.plan.type != "FREEZE" and not step.plan.is_move:
            return ""
        match body_of(step.plan):
            case tx.FreezeOrder(account=account):
                return account
            case tx.ForcedTransfer() as body if step.plan.lane:
                return self._choose_source(step.plan.lane, body)
        return ""
