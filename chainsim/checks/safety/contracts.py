"""After every block, each contract's invariants hold, and its rows contain each of its holds that
has something left. Only runs with contracts have this check.

It executes the chain on a ledger of its own, since validators ask no invariants. An exception in a
contract is no violation, but ends the run. So does a call that gives another result than it did on
a validator.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from msgspec.structs import replace

from chainsim.checks.base import Text
from chainsim.checks.context import CheckContext
from chainsim.checks.contract_figure import ContractFigure
from chainsim.checks.results import label, transaction_body_of
from chainsim.checks.safety.replayed import Reexecution
from chainsim.support.text.amounts import Units, token_decimals, unit_of
from chainsim.support.text.calls import arguments_text
from chainsim.support.text.quantities import plural
from chainsim.trace.records import Executed
from consensus.messages import Request
from nodes.block import Block
from nodes.ledger.context import TxContext
from nodes.ledger.execution import Ledger
from nodes.ledger.servicing.days import DayOpen
from nodes.ledger.settlement.contract_calls import ContractCall
from nodes.ledger.store.kinds import SERIES
from nodes.ledger.values.codes import OK
from nodes.ledger.values.receipts import Receipt
from nodes.state_tree import StateTree

if TYPE_CHECKING:
    from chainsim.checks.safety.lost_holds import Changes, OpenHold

TRANSACTIONS_SHOWN: Final = 3


class Contracts(Reexecution):
    """Asks each ``@invariant`` and looks for lost holds after every block that has receipts."""

    name = "contracts"
    phrase = "a contract broke one of its own rules, or lost a hold"
    runs = "with-contracts"
    resets_variables = True

    def __init__(self, context: CheckContext) -> None:
        # A run without contracts must not pay for these imports.
        from chainsim.checks.safety.figure_samples import FigureSamples
        from chainsim.checks.safety.lost_holds import HoldIndex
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
        self._holds: Final = HoldIndex()
        self._losers: Final[set[str]] = set()
        """The contracts that have lost a hold. Each is reported once, as that takes executions."""
        self._blocks = 0
        self._start: tuple[int, StateTree, StateTree]
        """The time and the ledger's trees before the block that is being judged."""
        self._samples: Final = FigureSamples(self._programs, self._state, context.duration_us)

    def _state(self) -> TxContext:
        assert self._ledger is not None, "contracts are in a genesis"
        return self._ledger.reader(self._time_us)

    def figures(self, *, is_final: bool) -> dict[str, ContractFigure]:
        """The contracts' figures after the blocks so far; see ``FigureSamples.figures``."""
        return self._samples.figures(is_final=is_final)

    def before_block(self, record: Executed) -> None:
        assert self._ledger is not None, "contracts are in a genesis"
        self._samples.before_block(record.at_us)
        self._start = self._time_us, *self._ledger.trees

    def after_block(
        self, ledger: Ledger, record: Executed, block: Block, difference: Text | None
    ) -> None:
        if not (block.receipts or block.system_receipts):
            return
        self._blocks += 1
        self._ask_invariants(ledger, record, block)
        for hold in self._holds.lost_by(ledger.last_changes):
            if hold.contract not in self._losers:
                self._losers.add(hold.contract)
                what = self._loss(hold, block, ledger)
                self.fail_at(record, what, category=f"{hold.contract}.lost-hold")
        self._holds.apply(ledger.last_changes)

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

    def _loss(self, hold: OpenHold, block: Block, ledger: Ledger) -> Text:
        """Says which request of the block has lost a hold, and what to do."""
        requests, units = block.batch.requests, _units(ledger)
        trial = Ledger(ledger.genesis, None, self.context.verifier, self.context.protocol)

        def changes_of(count: int) -> Changes:
            height, batch = block.header.height, replace(block.batch, requests=requests[:count])
            trial.install(height - 1, *self._start)
            trial.execute_block(height, self._start[0], batch)
            return trial.last_changes

        position = self._holds.culprit(hold, len(requests), changes_of)
        culprit = _name(requests[position], block.receipts[position], units)
        body = transaction_body_of(requests[position])
        if isinstance(body, DayOpen):
            culprit = f"{hold.contract}.on_day in {culprit}"
        elif not isinstance(body, ContractCall):
            culprit = f"{hold.contract}.on_hold_ended after {culprit}"
        return Text(
            "{} lost hold {}, so {} stay reserved in {} for good; release it, or keep the Hold "
            "itself in a row",
            culprit,
            hold.number,
            units.text(hold.amount, hold.asset),
            hold.account,
        )

    def empty(self) -> str:
        return "" if self._blocks else "no transaction was executed"

    def held(self) -> str:
        blocks = plural(self._blocks, "block")
        if not self._invariants:
            return f"{blocks} executed again; no contract has an invariant"
        return f"{plural(len(self._invariants), 'invariant')} held after {blocks}"


def _contents(block: Block, contract: str, ledger: Ledger) -> str:
    """Names what changed the state in a block, beginning with the calls of ``contract``."""
    units, pairs = _units(ledger), zip(block.batch.requests, block.receipts, strict=True)
    names = [_name(request, receipt, units) for request, receipt in pairs if receipt.code == OK]
    names += [receipt.type for receipt in block.system_receipts]
    names.sort(key=lambda name: not name.startswith(f"{contract}."))
    hidden = len(names) - TRANSACTIONS_SHOWN
    shown = ", ".join(names[:TRANSACTIONS_SHOWN]) or "a block that changed only the time"
    return f"{shown} and {hidden:,} more" if hidden > 0 else shown


def _units(ledger: Ledger) -> Units:
    series = {each.id: unit_of(each) for each in ledger.values(SERIES)}
    return Units(series, token_decimals(ledger.genesis))


def _name(request: Request, receipt: Receipt, units: Units) -> str:
    """A call as its sender has written it, or the type and sender of another request."""
    body = transaction_body_of(request)
    if not isinstance(body, ContractCall):
        return label(receipt)
    arguments = arguments_text(body.arguments, units)
    return f"{body.contract}.{body.method}({arguments}) by {receipt.client}"
