"""Finds the transactions that used an investor's old account after a change of custodian.

A *verb* is a scenario's action, such as a sale, and its transactions are *steps*. The verb ``move``
opens accounts at a new custodian, and transfers the investor's holdings there. A deal's accounts
are fixed when it is planned. If it is delayed, a later move can *overtake* it, with two results:

- A sale takes bonds from the old account, which is empty by then, and is refused.
- A purchase delivers bonds to the old account (a ``LateCredit``). A later step that expects them in
  the new account is refused.

The module ``root_causes`` uses this to blame the move for such failures.
"""

from collections import Counter, defaultdict
from collections.abc import Iterator, Sequence
from typing import Final, NamedTuple

from chainsim.results.history.request_log import RequestRow
from chainsim.results.values.changes import Overtake
from nodes.ledger.outcomes.refusals import decode_refusal
from nodes.ledger.values import details
from scenarios.plan.order import body_of
from scenarios.plan.refusal_causes import UNFUNDED
from scenarios.verbs.spec import NEEDLESS, Need
from scenarios.verbs.table import VERBS

Holding = tuple[str, str]
"""(account, asset)."""


class LateCredit(NamedTuple):
    """An amount, in minor units, that the step ``row`` brought to an old account after a move."""

    row: RequestRow
    asset: str
    amount: int
    move: Overtake
    transfer: RequestRow
    """The move's transfer that would have included the amount, had it arrived in time."""

    @property
    def meant_for(self) -> Holding:
        """The (new account, asset) in which the amount would then have ended up."""
        assert self.transfer.plan is not None
        assert self.transfer.plan.lane is not None
        return self.transfer.plan.lane.accounts[-1], self.asset


class Overtakes:
    """The effects of a run's moves on its other steps."""

    def __init__(self, planned: Sequence[RequestRow]) -> None:
        self.credits: Final[list[LateCredit]] = []
        self.of_steps: Final[dict[int | None, Overtake]] = {}
        """A step's position in the plan -> the move to blame. It has the steps that a move left
        without funds, those that delivered to an old account, and the transfers that missed such a
        delivery."""
        self._runs: Final = defaultdict[str, list[RequestRow]](list)
        """The steps of each execution of a verb."""
        self._transfers: Final = defaultdict[Holding, list[RequestRow]](list)
        """Old holding -> the moves' transfers out of it, including those skipped as it was
        empty."""
        for row in planned:
            if row.plan and row.plan.verb:
                self._runs[row.plan.run_id].append(row)
        for opening, *transfers in self._runs.values():
            # A lane is one customer's part of a move: it opens the new account, and then makes one
            # transfer for each holding.
            if opening.plan and opening.plan.lane:
                for holding, row in zip(opening.plan.lane.holdings, transfers, strict=False):
                    if row.succeeded or row.reason == NEEDLESS:
                        self._transfers[holding].append(row)
        if not self._transfers:
            return
        deals = [row for row in planned if row.receipt and row.plan and not row.plan.is_move]
        for row in deals:
            if row.plan and row.plan.verb:  # only verbs are expected to follow a move
                self._note_credits(row)
        for row in deals:
            if shortfall := self._shortfall(row):
                self._note_refusal(row, shortfall)

    def _note_credits(self, row: RequestRow) -> None:
        """Record the amounts that a step delivered to accounts that a move had already emptied."""
        for (account, asset), amount in _holding_changes(row).items():
            transfer = next(self._transfers_before(row, (account, asset)), None)
            if amount <= 0 or transfer is None:
                continue
            move = self._overtake(transfer, row, account, is_credit=True)
            self.credits.append(LateCredit(row, asset, amount, move, transfer))
            if move.deal:  # set only if the deal was planned before the move
                self.of_steps[row.step] = self.of_steps[transfer.step] = move

    def _note_refusal(self, row: RequestRow, shortfall: Need) -> None:
        """Blame a move for a refused step, if the move took the lacking amount away, or left it
        behind in an old account."""
        holding, missing = (shortfall.account, shortfall.asset), shortfall.amount
        for transfer in self._transfers_before(row, holding):
            if -_holding_changes(transfer)[holding] >= missing:
                self.of_steps[row.step] = self._overtake(transfer, row, shortfall.account)
                return
        for credit in self.credits:
            is_earlier = (credit.row.position or ()) < (row.position or ())
            if not (is_earlier and credit.move.deal and credit.meant_for == holding):
                continue
            transfers = self._transfers_before(row, (credit.move.account, credit.asset))
            if next(transfers) is credit.transfer:  # no later move has fetched the amount
                missing -= credit.amount
            if missing <= 0:
                self.of_steps[row.step] = credit.move
                return

    def _shortfall(self, row: RequestRow) -> Need | None:
        """The amount that an account lacked, if the ledger refused a step for that."""
        plan, receipt = row.plan, row.receipt
        assert plan is not None
        assert receipt is not None
        refusal = decode_refusal(receipt.detail) if receipt.code in UNFUNDED else None
        if not isinstance(refusal, details.Detail) or refusal.template != details.ONLY_FREE:
            return None
        # A sale's amounts are stated in its first step, the proposal, and not in its acceptance.
        body = body_of(self._first_step(row).plan or plan)
        legs = body.legs() if body else ()
        needs = [Need(leg.source, leg.amount.asset, leg.amount.amount) for leg in legs]
        for need in filter(None, (plan.need, *needs)):
            if (need.account, need.asset) == (refusal.fields.name, refusal.fields.asset):
                # If the refusal leaves the balance out, all counts as lacking. So a move is blamed
                # only if it certainly made the difference.
                return need._replace(amount=need.amount - refusal.fields.amount)
        return None

    def _transfers_before(self, row: RequestRow, holding: Holding) -> Iterator[RequestRow]:
        """Yield the moves' transfers out of ``holding`` that preceded ``row``, the latest first."""
        for transfer in reversed(self._transfers.get(holding, ())):
            if transfer.position and row.position:
                is_earlier = transfer.position < row.position
            else:
                is_earlier = (transfer.refused_us or 0) <= (row.executed_us or 0)
            if is_earlier:
                yield transfer

    def _first_step(self, row: RequestRow) -> RequestRow:
        return self._runs[row.plan.run_id][0] if row.plan and row.plan.verb else row

    def _overtake(
        self, transfer: RequestRow, row: RequestRow, account: str, *, is_credit: bool = False
    ) -> Overtake:
        """Describe the move of ``transfer`` as having overtaken the step ``row``."""
        assert transfer.plan is not None
        assert transfer.plan.verb is not None
        move, first = transfer.plan.verb.spec, self._first_step(row)
        deal = VERBS[row.plan.verb.spec.kind].noun if row.plan and row.plan.verb else "transaction"
        return Overtake(
            subject=move.subject,
            to=move.to or "",
            source=move.origin or transfer.plan.path.rstrip("."),
            at_us=transfer.executed_us or transfer.refused_us or 0,
            account=account,
            deal=deal if (first.step or 0) < (transfer.step or 0) else "",
            step=row.step or 0,
            is_credit=is_credit,
        )


def _holding_changes(row: RequestRow) -> Counter[Holding]:
    """The net change that a step made to each holding, whether free, reserved or frozen."""
    changes = Counter[Holding]()
    if row.receipt:
        for posting in row.receipt.postings:
            changes[posting.account, posting.asset] += posting.delta
    return changes
