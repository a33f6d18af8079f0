"""Ends a run whose contract gives two results for one call within this process.

Simulated validators share one execution of each block, so it takes a check's own ledger to show a
difference. Where they don't, they diverge, which must not pass for a fault of the protocol.

This finds randomness in every run, before the validators trip over it. It also finds state in
global variables, which a new process would build up just as the validators did. What is constant
within a process, such as the hash seed or the date, is left to ``chainsim.runs.repeated_calls``.
"""

from collections.abc import Sequence
from contextlib import nullcontext
from functools import partial
from typing import Final, NamedTuple

from chainsim.checks.context import CheckContext
from chainsim.checks.safety.contract_answers import answers_of
from chainsim.checks.safety.contract_variables import Variables
from chainsim.checks.safety.suspects import Culprit, culprit_among, culprit_in
from chainsim.support.guard import EndlessLoop
from chainsim.support.text.prose import first_few, join_with_and
from consensus.errors import Nondeterminism
from consensus.messages import Batch
from nodes.block import Block, Header
from nodes.ledger.context import TxContext
from nodes.ledger.execution import Ledger
from nodes.ledger.values.receipts import BlockOutcome, Receipt
from nodes.state_tree import StateTree
from scenarios.plan.contracts import load_programs

TRIALS: Final = 12
"""The executions that are compared to find a call. A tossed coin escapes once in 2,048 times."""


class Start(NamedTuple):
    """A ledger just before a block."""

    time_us: int
    trees: tuple[StateTree, StateTree]


class Determinism:
    """Executes the blocks of a chain with contracts for a check, and compares the results."""

    def __init__(self, context: CheckContext, ledger: Ledger, *, resets: bool) -> None:
        """``ledger`` is the check's own, at height 0. If it ``resets``, each block meets the
        contracts' variables as they were at first."""
        assert context.genesis is not None
        self._new_ledger: Final = partial(
            Ledger, context.genesis, None, context.verifier, context.protocol
        )
        self.programs: Final = load_programs(context.genesis)
        self._variables: Final = Variables(program.kind for program in self.programs.values())
        self._resets: Final = resets
        self._ledger: Final = ledger
        self._time_us = 0
        self.blocks: Final[list[Block]] = []
        self.roots: Final[list[bytes]] = []
        """For each of the ``blocks`` so far, the roots of its receipts and its state here."""
        self._executed: Final[dict[int, tuple[Start, Block]]] = {}
        """The recent blocks, by height."""
        self._has_diverged = False
        """Whether the ledger has left the chain, so that later differences show nothing new."""

    def execute(self, block: Block) -> BlockOutcome:
        """Executes a block of the validators again. Raises ``Nondeterminism``."""
        height, start = block.header.height, Start(self._time_us, self._ledger.trees)
        try:
            with self._variables.as_at_first() if self._resets else nullcontext():
                outcome = self._ledger.execute_block(height, start.time_us, block.batch)
        except EndlessLoop:
            raise
        except Exception:  # The validators met none, so this too is a different result.
            self._blame(start, block, block.receipts)
            raise
        self._executed[height] = start, block
        self._time_us = outcome.time_us
        self.blocks.append(block)
        self.roots.append(outcome.receipts_root + outcome.state_root)
        if not _has_results(block.header, outcome):
            self._blame(start, block, outcome.receipts)
        return outcome

    def state(self) -> TxContext:
        """A context that reads the state after the blocks so far."""
        return self._ledger.reader(self._time_us)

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
        answers = answers_of(self.programs, state)
        with self._variables.as_at_first():
            culprit = culprit_among(self.programs, answers, answers_of(self.programs, state))
        if culprit is not None:
            raise self._error(culprit)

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
        varies = partial(self._varies, self._new_ledger(), start, block.header.height)
        if culprit := culprit_in(block, self.programs, varies, last):
            raise self._error(culprit)

    def _varies(self, ledger: Ledger, start: Start, height: int, batch: Batch) -> bool:
        """Whether a batch gives different results in some trials."""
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

    def _error(self, culprit: Culprit) -> Nondeterminism:
        remedy = "Use no randomness, no clock but self.now, and no state outside tables"
        if changed := self._variables.changed_names():
            names = join_with_and(first_few(changed))
            remedy = f"The run has changed {names}; keep a contract's state in a Table"
        return culprit.error("when it ran again", remedy)


def _has_results(header: Header, other: Header | BlockOutcome) -> bool:
    return (header.receipts_root, header.state_root) == (other.receipts_root, other.state_root)
