"""Tells whether a payer can pay from its balance on the ledger, without waiting for incoming money.

The dispatcher normally sends a *step* (a planned transaction) only after the earlier steps on its
accounts have finished. For a bulk workload, such as a replayed log of payments, that would limit
the load. So such a step may be sent without waiting for the most recent steps, but only if it is
*covered*: the payer has the money already. Otherwise the step may depend on a payment that is still
under way, and waits for it. A ``Holding`` is an (account, asset).
"""

from collections import Counter
from collections.abc import Iterable, Mapping
from typing import Final

from chainsim.simulation.dispatch.planned_balances import Timeline
from chainsim.simulation.dispatch.steps import DispatchStep
from nodes.block import Block
from nodes.ledger.genesis import OpeningBalance
from scenarios.plan.order import Holding
from scenarios.verbs.spec import Need


class Funds:
    """The free balances that the blocks show, and the debits of the steps that are due.

    A step is *covered* if its payer's balance suffices for it and for the payer's earlier steps
    that are still to execute. Running totals answer that in constant time, however long a backlog.
    """

    def __init__(self, opening: Iterable[OpeningBalance]) -> None:
        self._free: Final[Counter[Holding]] = Counter()
        self.bound: Final[Counter[tuple[str, str, str]]] = Counter()
        """(account, asset, partition) -> an amount that is not free, such as a frozen one."""
        self._due: Final[Counter[Holding]] = Counter()
        """The total debits of all steps that have become due."""
        self._ended: Final[Counter[Holding]] = Counter()
        """The part of ``_due`` that the ledger has booked, or that it never will."""
        self._totals: Final[dict[DispatchStep, list[int]]] = {}
        """For each debit of a step that has not ended: ``_due`` up to and including that debit."""
        self.timeline: Final = Timeline(self._free)
        """The balances as they would be if all steps had executed in their planned order."""
        for balance in opening:
            if balance.partition == "free":
                self._free[balance.account, balance.asset] += balance.amount
            else:
                self.bound[balance.account, balance.asset, balance.partition] += balance.amount

    def on_due(self, step: DispatchStep) -> None:
        for holding, amount in step.debits:
            self._due[holding] += amount
            self._totals.setdefault(step, []).append(self._due[holding])

    def on_block(self, block: Block) -> None:
        for receipt in (*block.system_receipts, *block.receipts):
            for posting in receipt.postings:
                if posting.partition == "free":
                    self._free[posting.account, posting.asset] += posting.delta
                else:
                    self.bound[posting.account, posting.asset, posting.partition] += posting.delta

    def set_balances(self, free: Mapping[Holding, int]) -> None:
        for holding, amount in free.items():
            self._free[holding] = amount

    def on_ended(self, step: DispatchStep) -> None:
        """Stop counting a step's debits as outstanding, because it has executed or is given up."""
        if self._totals.pop(step, None):
            for holding, amount in step.debits:
                self._ended[holding] += amount

    def can_pay(self, step: DispatchStep) -> bool:
        """Whether the ledger would find a step's funds now."""
        return all(self._free[holding] >= amount for holding, amount in step.debits)

    def free(self, account: str, asset: str) -> int:
        return self._free[account, asset]

    def has(self, need: Need) -> bool:
        """Whether an account has an amount free now."""
        return self._free[need.account, need.asset] >= need.amount

    def covers_as_planned(self, step: DispatchStep) -> bool:
        """Whether a step would have its funds if all steps executed in their planned order."""
        balance_before = self.timeline.balance_before
        return all(balance_before(holding, step.index) >= amount for holding, amount in step.debits)

    def covers(self, step: DispatchStep) -> bool:
        """Whether a step has its funds, in whatever order it and the earlier steps execute."""
        # ``total - ended`` is this debit plus the earlier debits that are still outstanding.
        return all(
            self._free[holding] >= max(amount, total - self._ended[holding])
            for (holding, amount), total in zip(
                step.debits, self._totals.get(step, ()), strict=False
            )
        )
