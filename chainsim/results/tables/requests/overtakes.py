"""Finds the planned steps that used an investor's old account after a change of custodian.

A *verb* is a scenario's action of several transactions, such as a sale. The verb ``move`` opens
accounts at a new custodian and transfers the investor's holdings there. It *overtakes* a deal that
was planned before it but is executed after it, because a deal's accounts are fixed at its planned
time. If the deal takes from the old account, the ledger refuses it. If it delivers there, a later
step may miss the amount in the new account.

``root_causes`` uses this to blame the move for such failures. The receipts of one run suffice.
"""

from __future__ import annotations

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
    """The step of the move that would have taken the amount along."""

    @property
    def meant_for(self) -> Holding:
        """The holding that the amount would have reached with the move."""
        assert self.transfer.plan is not None
        assert self.transfer.plan.lane is not None
        return self.transfer.plan.lane.accounts[-1], self.asset


class Overtakes:
    """The effects of a run's moves on its other steps."""

    def __init__(self, planned: Sequence[RequestRow]) -> None:
        self.credits: Final[list[LateCredit]] = []
        self.of_steps: Final[dict[int | None, Overtake]] = {}
        """The overtaking move, by a step's position in the plan. It covers the steps that a move
        left without funds or sent to an old account, and the move's own transfers that came before
        such a step."""
        self._runs: Final = defaultdict[str, list[RequestRow]](list)
        """The steps of each execution of a verb."""
        self._transfers: Final = defaultdict[Holding, list[RequestRow]](list)
        """By old holding: the transfers of moves that were executed, or found nothing to take."""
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
            if row.plan and row.plan.verb:  # A coupon or a script names its accounts itself.
                self._note_credits(row)
        for row in deals:
            if shortfall := self._shortfall(row):
                self._note_refusal(row, shortfall)

    def _note_credits(self, row: RequestRow) -> None:
        for (account, asset), amount in _changes(row).items():
            transfer = next(self._transfers_before(row, (account, asset)), None)
            if amount <= 0 or transfer is None:
                continue
            move = self._overtake(transfer, row, account, is_credit=True)
            self.credits.append(LateCredit(row, asset, amount, move, transfer))
            if move.deal:
                self.of_steps[row.step] = self.of_steps[transfer.step] = move

    def _note_refusal(self, row: RequestRow, shortfall: Need) -> None:
        """Blame a move only for an amount that would have covered the shortfall."""
        holding, missing = (shortfall.account, shortfall.asset), shortfall.amount
        for transfer in self._transfers_before(row, holding):
            if -_changes(transfer)[holding] >= missing:
                self.of_steps[row.step] = self._overtake(transfer, row, shortfall.account)
                return
        for credit in self.credits:
            is_earlier = (credit.row.position or ()) < (row.position or ())
            if not (is_earlier and credit.move.deal and credit.meant_for == holding):
                continue
            transfers = self._transfers_before(row, (credit.move.account, credit.asset))
            if next(transfers) is credit.transfer:  # or else a later move has fetched the amount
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
        # The acceptance of a sale reserves the legs that its proposal states.
        body = body_of(self._first_step(row).plan or plan)
        legs = body.legs() if body else ()
        needs = [Need(leg.source, leg.amount.asset, leg.amount.amount) for leg in legs]
        for need in filter(None, (plan.need, *needs)):
            if (need.account, need.asset) == (refusal.fields.name, refusal.fields.asset):
                return need._replace(amount=need.amount - refusal.fields.amount)
        return None

    def _transfers_before(self, row: RequestRow, holding: Holding) -> Iterator[RequestRow]:
        """Yield the transfers of an old holding that were over when the ledger executed a step."""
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


def _changes(row: RequestRow) -> Counter[Holding]:
    """The net change that a step made to each holding, whether free, reserved or frozen."""
    changes = Counter[Holding]()
    for posting in row.receipt.postings if row.receipt else ():
        changes[posting.account, posting.asset] += posting.delta
    return changes
