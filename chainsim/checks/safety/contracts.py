"""The invariants of each contract hold after every block. Only runs with contracts have this check.

It executes the chain on a ledger of its own, since validators ask no invariants. An exception in a
contract is no violation, but ends the run. So does a call that gives another result than it did on
a validator.
"""

from collections.abc import Iterator
from typing import Final

from chainsim.checks.base import Text
from chainsim.checks.context import CheckContext
from chainsim.checks.contract_figure import ContractFigure
from chainsim.checks.results import label, transaction_body_of
from chainsim.checks.safety.replayed import Reexecution
from chainsim.support.text.amounts import Units, token_decimals, unit_of
from chainsim.support.text.calls import arguments_text
from chainsim.support.text.quantities import plural
from chainsim.trace.records import Executed
from nodes.block import Block
from nodes.ledger.context import TxContext
from nodes.ledger.execution import Ledger
from nodes.ledger.settlement.contract_calls import ContractCall
from nodes.ledger.store.kinds import SERIES
from nodes.ledger.values.codes import OK

TRANSACTIONS_SHOWN: Final = 3


class Contracts(Reexecution):
    """Asks each ``@invariant`` after every block that has receipts."""

    name = "contracts"
    phrase = "a contract broke one of its own rules"
    runs = "with-contracts"
    resets_variables = True

    def __init__(self, context: CheckContext) -> None:
        # A run without contracts must not pay for these imports.
        from chainsim.checks.safety.figure_samples import FigureSamples
        from nodes.ledger.contracts.program import marked_methods
        from scenarios.plan.contracts import load_programs

        super().__init__(context)
        self._programs: Final = load_programs(context.genesis) if context.genesis else {}
        self._invariants: Final = [
            (program, method)
            for program in self._programs.values()
            for method in marked_methods(program.kind, "invariant")
        ]
        self._broken: Final[set[str]] = set()
        """The invariants that were false when they were last asked, as ``contract.method``."""
        self._blocks = 0
        self._samples: Final = FigureSamples(self._programs, self._state, context.duration_us)

    def _state(self) -> TxContext:
        assert self._ledger is not None, "contracts are in a genesis"
        return self._ledger.reader(self._time_us)

    def figures(self) -> dict[str, ContractFigure]:
        """The contracts' figures after the blocks so far."""
        return self._samples.figures()

    def before_block(self, record: Executed) -> None:
        self._samples.before_block(record.at_us)

    def after_block(
        self, ledger: Ledger, record: Executed, block: Block, difference: Text | None
    ) -> None:
        if not (block.receipts or block.system_receipts):
            return
        self._blocks += 1
        self._ask_invariants(ledger, record, block)

    def compare(self, record: Executed) -> None:
        """Raises ``Nondeterminism`` if a contract has given an honest validator another result."""
        if self._determinism and record.block and record.node in self.context.honest:
            self._determinism.compare(record.block)

    def _ask_invariants(self, ledger: Ledger, record: Executed, block: Block) -> None:
        state = self._state()
        if self._determinism is not None:
            self._determinism.compare_answers(state)
        for program, method in self._invariants:
            name = f"{program.id}.{method}"
            if program.holds(state, method):
                self._broken.discard(name)
            elif name not in self._broken:  # Later blocks are not to blame while it stays false.
                self._broken.add(name)
                contents = _contents(block, program.id, ledger)
                what = Text("the invariant {} is false after {}", name, contents)
                self.fail_at(record, what, category=name)

    def empty(self) -> str:
        return "" if self._blocks else "no transaction was executed"

    def held(self) -> str:
        blocks = plural(self._blocks, "block")
        if not self._invariants:
            return f"{blocks} executed again; no contract has an invariant"
        return f"{plural(len(self._invariants), 'invariant')} held after {blocks}"


def _contents(block: Block, contract: str, ledger: Ledger) -> str:
    """Names what changed the state in a block, beginning with the calls of ``contract``."""
    series = {each.id: unit_of(each) for each in ledger.values(SERIES)}
    units = Units(series, token_decimals(ledger.genesis))
    names = sorted(_accepted(block, units), key=lambda name: not name.startswith(f"{contract}."))
    hidden = len(names) - TRANSACTIONS_SHOWN
    shown = ", ".join(names[:TRANSACTIONS_SHOWN]) or "a block that changed only the time"
    return f"{shown} and {hidden:,} more" if hidden > 0 else shown


def _accepted(block: Block, units: Units) -> Iterator[str]:
    for request, receipt in zip(block.batch.requests, block.receipts, strict=True):
        if receipt.code != OK:
            continue
        body = transaction_body_of(request)
        if isinstance(body, ContractCall):
            arguments = arguments_text(body.arguments, units)
            yield f"{body.contract}.{body.method}({arguments}) by {receipt.client}"
        else:
            yield label(receipt)
    yield from (receipt.type for receipt in block.system_receipts)
