"""Ends a run whose contract gives two results for one call, and finds that call.

Simulated validators share one execution of each block, so it takes a check's own ledger to show a
difference. Where they don't, they diverge, which must not pass for a fault of the protocol. A
*suspect* is a request that ran a contract's code: a call, or an order that ended a hold.
"""

from bisect import bisect_left
from collections.abc import Sequence
from contextlib import nullcontext
from functools import partial
from typing import Final, NamedTuple

from msgspec.structs import replace

from chainsim.checks.context import CheckContext
from chainsim.checks.results import label, transaction_body_of
from chainsim.checks.safety.contract_variables import Variables
from chainsim.support.guard import EndlessLoop
from chainsim.support.text.prose import first_few, join_with_and
from consensus.errors import Nondeterminism
from nodes.block import Block, Header
from nodes.ledger.context import TxContext
from nodes.ledger.contracts.program import ContractProgram, marked_methods
from nodes.ledger.execution import Ledger
from nodes.ledger.settlement.contract_calls import ContractCall
from nodes.ledger.values.contract_records import ENDED_HOLD, EndedHold, notes_in
from nodes.ledger.values.receipts import BlockOutcome, Receipt
from nodes.state_tree import StateTree
from scenarios.plan.contracts import load_programs

TRIALS: Final = 12
"""The executions that are compared to find a call. A tossed coin escapes once in 2,048 times."""


class Start(NamedTuple):
    """A ledger just before a block."""

    time_us: int
    trees: tuple[StateTree, StateTree]


class Suspect(NamedTuple):
    """A contract's method, and the index of the request that ran it."""

    position: int
    program: ContractProgram
    method: str


class Determinism:
    """Executes the blocks of a chain with contracts for a check, and compares the results."""

    def __init__(self, context: CheckContext, *, resets: bool) -> None:
        """If it ``resets``, each block meets the contracts' variables as they were at first."""
        assert context.genesis is not None
        self._new_ledger: Final = partial(
            Ledger, context.genesis, None, context.verifier, context.protocol
        )
        self._programs: Final = load_programs(context.genesis)
        self._variables: Final = Variables(program.kind for program in self._programs.values())
        self._resets: Final = resets
        self._executed: Final[dict[int, tuple[Start, Block]]] = {}
        """The recent blocks, by height."""
        self._has_diverged = False
        """Whether the ledger has left the chain, so that later differences show nothing new."""

    def execute(self, ledger: Ledger, time_us: int, block: Block) -> BlockOutcome:
        """Executes a block of the validators again. Raises ``Nondeterminism``."""
        height, start = block.header.height, Start(time_us, ledger.trees)
        try:
            with self._variables.as_at_first() if self._resets else nullcontext():
                outcome = ledger.execute_block(height, time_us, block.batch)
        except EndlessLoop:
            raise
        except Exception:  # The validators met none, so this too is a different result.
            self._blame(start, block, block.receipts)
            raise
        self._executed[height] = start, block
        if not _has_results(block.header, outcome):
            self._blame(start, block, outcome.receipts)
        return outcome

    def compare(self, other: Block) -> None:
        """Compares a validator's own execution with the chain. Raises ``Nondeterminism``."""
        if other.header.height not in self._executed:
            return
        start, block = self._executed[other.header.height]
        ours, theirs = block.header, other.header
        is_same_input = (ours.parent, ours.batch_digest) == (theirs.parent, theirs.batch_digest)
        if is_same_input and not _has_results(ours, theirs):
            self._blame(start, block, other.receipts)

    def compare_answers(self, state: TxContext) -> None:
        """Raises ``Nondeterminism`` if an invariant or a figure reads a changed variable."""
        if not self._variables.changed():
            return
        for program in self._programs.values():
            for role in ("invariant", "figure"):
                for method in marked_methods(program.kind, role):
                    answer = _answer(program, state, method)
                    with self._variables.as_at_first():
                        is_same = _answer(program, state, method) == answer
                    if not is_same:
                        raise self._error(program, method, f"the {role} {program.id}.{method}")

    def forget(self, last: int) -> None:
        """Frees the blocks up to the height ``last``."""
        for height in [height for height in self._executed if height <= last]:
            del self._executed[height]

    def _blame(self, start: Start, block: Block, other: Sequence[Receipt]) -> None:
        """Raises ``Nondeterminism`` for a block that had a second result, with the receipts
        ``other``. Returns if no contract ran before the difference."""
        if self._has_diverged:
            return
        self._has_diverged = True
        differing = (
            ours.index for ours, theirs in zip(block.receipts, other, strict=True) if ours != theirs
        )
        last = next(differing, len(other))
        suspects = [suspect for suspect in self._suspects(block) if suspect.position <= last]
        if not suspects:
            return
        # A call that only writes another row has the same receipt, so it has to be tried out.
        varies = partial(self._varies, self._new_ledger(), start, block)
        first = bisect_left(suspects, True, key=varies)
        if first < len(suspects):
            suspects = [suspects[first]]
        elif suspects[-1].position == last:
            suspects = suspects[-1:]
        names = " or ".join(_name(suspect, block) for suspect in suspects[:3])
        names += " or a later call" if len(suspects) > 3 else ""
        _, program, method = suspects[0]
        raise self._error(program, method, f"in block {block.header.height:,}, {names}")

    def _suspects(self, block: Block) -> list[Suspect]:
        suspects = []
        for request, receipt in zip(block.batch.requests, block.receipts, strict=True):
            body = transaction_body_of(request)
            if isinstance(body, ContractCall) and (program := self._programs.get(body.contract)):
                if body.method in marked_methods(program.kind, "call"):
                    suspects.append(Suspect(receipt.index, program, body.method))
            elif ended := notes_in(receipt.data, ENDED_HOLD, EndedHold):
                program = self._programs[ended[0].contract]
                suspects.append(Suspect(receipt.index, program, "on_hold_ended"))
        return suspects

    def _varies(self, ledger: Ledger, start: Start, block: Block, suspect: Suspect) -> bool:
        """Whether the block's requests up to a suspect give different results in some trials."""
        height = block.header.height
        batch = replace(block.batch, requests=block.batch.requests[: suspect.position + 1])
        results: set[object] = set()
        for trial in range(TRIALS):
            ledger.install(height - 1, start.time_us, *start.trees)
            try:
                with self._variables.as_at_first() if trial % 2 else nullcontext():
                    outcome = ledger.execute_block(height, start.time_us, batch)
            except Exception:  # The validators executed these requests without one.
                return True
            results.add((outcome.receipts_root, outcome.state_root))
            if len(results) > 1:
                return True
        return False

    def _error(self, program: ContractProgram, method: str, subject: str) -> Nondeterminism:
        remedy = "Use no randomness, no clock but self.now, and no state outside tables"
        if changed := [name for _, name in self._variables.changed()]:
            names = join_with_and(first_few(changed))
            remedy = f"The run has changed {names}; keep a contract's state in a Table"
        return Nondeterminism(
            f"The contract {program.code} is not deterministic: {subject} gave another result "
            f"when it ran again. {remedy}.\n  {program.place_of(method)}"
        )


def _answer(program: ContractProgram, state: TxContext, method: str) -> object:
    """An invariant's or a figure's value, or the type of its error, which is not judged here."""
    try:
        return program.ask(state, method)
    except EndlessLoop:
        raise
    except Exception as error:  # The user's code may raise anything.
        return type(error)


def _has_results(header: Header, other: Header | BlockOutcome) -> bool:
    return (header.receipts_root, header.state_root) == (other.receipts_root, other.state_root)


def _name(suspect: Suspect, block: Block) -> str:
    receipt = block.receipts[suspect.position]
    return f"{suspect.program.id}.{suspect.method} ({label(receipt)})"
