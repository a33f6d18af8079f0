"""Traces of a real ledger that tests of the money checks can falsify."""

from collections.abc import Callable
from datetime import date
from typing import Any

import msgspec

from chainsim.checks.base import CheckResult
from chainsim.checks.context import CheckContext, LedgerStatus, RunEnd
from chainsim.checks.suite import CHECKS, CheckSuite
from chainsim.trace.records import Executed
from consensus.messages import Batch, Request
from nodes.block import Block, Header
from nodes.ledger.conventions.calendar import next_business_day
from nodes.ledger.execution import BlockOutcome
from nodes.ledger.genesis import Genesis
from nodes.ledger.transactions import DayOpen
from nodes.ledger.values.receipts import Posting, Receipt
from nodes.ledger.values.records import PARTITIONS, BalanceKey
from tests.unit.checks.story import CHAIN, Story, executed, hear, judge
from tests.unit.ledger.support import GENESIS, VOTES, Desk

MONEY = tuple(name for name, check in CHECKS.items() if getattr(check, "kind", "") == "money")


class TracedDesk(Desk):
    """A ledger test driver that records its blocks as a trace of validator v0."""

    def __init__(self, genesis: Genesis = GENESIS) -> None:
        super().__init__(genesis)
        self.story = Story()
        self.trace: list[Executed] = []
        self.opening: dict[BalanceKey, int] = {}
        for balance in genesis.balances:
            key = (balance.account, balance.asset, "free")
            self.opening[key] = self.opening.get(key, 0) + balance.amount

    def block(self, *requests: Request, after_us: int = 1_000) -> BlockOutcome:
        batch = Batch(self.time_us + after_us, requests)
        outcome = super().block(*requests, after_us=after_us)
        height = self.ledger.height
        header = Header(
            height=height,
            parent=CHAIN,
            time_us=outcome.time_us,
            epoch=0,
            batch_digest=batch.digest,
            transactions_root=outcome.transactions_root,
            receipts_root=outcome.receipts_root,
            state_root=outcome.state_root,
        )
        block = Block(
            header=header,
            batch=batch,
            receipts=outcome.receipts,
            reply_root=outcome.reply_root,
            certificate=self.story.certificate(height, batch.digest, ("v0",)),
            system_receipts=outcome.system_receipts,
        )
        self.trace.append(executed(height * 1_000, "v0", block))
        return outcome

    def context(self, genesis: Genesis | None = None) -> CheckContext:
        """The check context, optionally with a different ``genesis`` than the ledger's."""
        genesis = genesis or self.ledger.genesis
        verifier = VOTES.verifier()
        return self.story.context(
            genesis=genesis, opening=self.opening, verifier=verifier, chain=self.ledger.genesis.hash
        )

    def skip_to(self, day: date) -> None:
        """Open every business day up to ``day`` in one block, so that checks see them."""
        genesis, today = self.ledger.genesis, self.ledger.get("day")
        days = [today.date if today else genesis.first_business_day]
        while days[-1] < day:
            days.append(next_business_day(days[-1], self.ledger.closed))
        self.block(*(self.request("sbp", DayOpen(date=it)) for it in days[bool(today) :]))

    def violations(self) -> dict[str, str]:
        """The first finding of each money property that the trace violates."""
        suite = CheckSuite(self.context(), MONEY)
        hear(suite, self.trace)
        ledger = self.ledger
        balances = {
            (account, asset, partition): ledger.balance(account, asset, partition)
            for account, asset, _ in ledger.holdings()
            for partition in PARTITIONS
        }
        status = LedgerStatus(height=ledger.height, balances=balances)
        end = RunEnd(
            at_us=self.time_us, nodes={}, ledgers={"v0": status}, entries={"v0": ledger.entries()}
        )
        return {result.name: result.detail for result in suite.finish(end) if not result.ok}

    def verdict(self, check: str, genesis: Genesis | None = None) -> CheckResult:
        """The result of running one check over the trace."""
        context = self.context(genesis)
        end = RunEnd(at_us=self.time_us, nodes={})
        return judge(check, context, self.trace, end)

    def falsify(self, type_name: str, change: Callable[[Receipt], Receipt]) -> None:
        """Put ``change``'s result in the place of the last successful receipt of a type."""
        for index in range(len(self.trace) - 1, -1, -1):
            block = self.trace[index].block
            assert block is not None
            for place, receipt in enumerate(block.receipts):
                if (receipt.type, receipt.code) == (type_name, "OK"):
                    receipts = list(block.receipts)
                    receipts[place] = change(receipt)
                    other = msgspec.structs.replace(block, receipts=tuple(receipts))
                    self.trace[index] = msgspec.structs.replace(self.trace[index], block=other)
                    return
        raise AssertionError(f"no {type_name} succeeded")


def changed(receipt: Receipt, **changes: Any) -> Receipt:
    """A copy of a receipt with changed fields and a recomputed digest."""
    fields = {name: getattr(receipt, name) for name in receipt.__struct_fields__}
    return Receipt(**(fields | changes))


def with_postings(change: Callable[[list[Posting]], list[Posting]]) -> Callable[[Receipt], Receipt]:
    """A falsification of a receipt's postings."""

    def falsified(receipt: Receipt) -> Receipt:
        return changed(receipt, postings=tuple(change(list(receipt.postings))))

    return falsified
