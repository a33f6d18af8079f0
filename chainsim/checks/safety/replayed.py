"""Executing the chain again from genesis gives the same receipts and roots at every height.

The replay uses a separate ledger that shares no state with the run (ledger invariant 11).
"""

from __future__ import annotations

from typing import TYPE_CHECKING, ClassVar

from chainsim.checks.base import Text
from chainsim.checks.context import CheckContext
from chainsim.checks.results import ChainProperty
from chainsim.checks.safety.divergence import receipt_difference
from chainsim.trace.records import Executed
from nodes.block import Block
from nodes.ledger.execution import Ledger
from nodes.ledger.values.receipts import BlockOutcome

if TYPE_CHECKING:
    from chainsim.checks.safety.determinism import Determinism


class Reexecution(ChainProperty):
    """Base class of checks that execute the run's chain on a ledger of their own."""

    resets_variables: ClassVar[bool] = False
    """Whether contracts meet their global and class variables as if the process had restarted."""

    def __init__(self, context: CheckContext) -> None:
        super().__init__(context)
        genesis = context.genesis
        self._ledger = (
            None if genesis is None else Ledger(genesis, None, context.verifier, context.protocol)
        )
        self._time_us = 0
        self._waiting: dict[int, tuple[Executed, Block]] = {}
        self._determinism: Determinism | None = None
        if self._ledger is not None and self._ledger.genesis.contracts:
            from chainsim.checks.safety import determinism

            self._determinism = determinism.Determinism(
                context, self._ledger, resets=self.resets_variables
            )

    @property
    def determinism(self) -> Determinism | None:
        """The check that executes contracts' calls again; None if the chain has no contracts."""
        return self._determinism

    def on_block(self, record: Executed, block: Block) -> None:
        """Replay blocks in height order, buffering any that are reported early."""
        self._waiting[record.sequence] = (record, block)
        ledger = self._ledger
        while ledger is not None and ledger.height + 1 in self._waiting:
            record, block = self._waiting.pop(ledger.height + 1)
            self.before_block(record)
            if self._determinism is None:
                outcome = ledger.execute_block(record.sequence, self._time_us, block.batch)
            else:
                outcome = self._determinism.execute(block)
            self._time_us = outcome.time_us
            self.after_block(ledger, record, block, self._difference(outcome, block))

    def before_block(self, record: Executed) -> None:
        """Called while the ledger still has the state before the block of ``record``."""

    def after_block(
        self, ledger: Ledger, record: Executed, block: Block, difference: Text | None
    ) -> None:
        """Judge a block that ``ledger`` has just executed. ``difference`` says how the outcome
        differs from that of the validators, if it does."""
        raise NotImplementedError

    def forget(self, last: int) -> None:
        if self._determinism is not None:
            self._determinism.forget(last)

    def _difference(self, outcome: BlockOutcome, block: Block) -> Text | None:
        if difference := receipt_difference(outcome, block, self.shown):
            return Text("from genesis the block gives other receipts: {}", difference)
        header = block.header
        for what, got, expected in (
            ("time", outcome.time_us, header.time_us),
            ("transactions root", outcome.transactions_root, header.transactions_root),
            ("receipts root", outcome.receipts_root, header.receipts_root),
            ("state root", outcome.state_root, header.state_root),
            ("reply root", outcome.reply_root, block.reply_root),
        ):
            if got != expected:
                return Text("from genesis the block gives another {}", what)
        return None


class Replayed(Reexecution):
    """Checks that execution results depend only on the genesis and the blocks."""

    name = "replay-from-genesis"
    phrase = "the ledger's record does not lead to the state that validators hold"
    doubts_ownership = True  # a violation makes it uncertain who owns what
    kind = "safety"

    def after_block(
        self, ledger: Ledger, record: Executed, block: Block, difference: Text | None
    ) -> None:
        if difference:
            self.fail_at(record, difference)

    def empty(self) -> str:
        """The reason why there was nothing to check, or an empty string."""
        if self._ledger is None:
            return "a chain without a genesis"
        return "" if self._ledger.height else "no block was executed"

    def held(self) -> str:
        """The summary of a check that has passed."""
        assert self._ledger is not None
        return f"{self._ledger.height:,} blocks give the same receipts and roots again"
