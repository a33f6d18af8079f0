"""Compares a run's chain with its execution in another process, and blames the first difference.

A difference from the run doesn't prove a bug, because a test may have patched the contract in this
process. So the verdict comes from two other processes: the *stranger* has another hash seed and a
shifted clock, and a *control* is as much like this process as a new one can be.
"""

import sys
from contextlib import suppress
from pathlib import Path
from typing import Final

from chainsim.chain.origin import Origin
from chainsim.checks.safety.contract_answers import answers_of
from chainsim.checks.safety.determinism import Determinism
from chainsim.checks.safety.suspects import Culprit, culprit_among, culprit_in
from chainsim.runs.repeated_calls.executor import Request, Results
from chainsim.runs.repeated_calls.packing import modules_of, pack
from chainsim.runs.repeated_calls.processes import Processes, borrow_processes
from chainsim.support.repetition import ACTS_DIFFERENTLY, NotRepeated, is_repeating
from chainsim.users_protocols.external import hash_seed
from consensus.errors import Nondeterminism
from consensus.messages import Batch

CLOCK_STEP_S: Final = 400 * 86_400 + 12_677
"""The stranger's clock is ahead by a multiple of this: 400 days and about 3.5 hours."""
CLOCK_STEPS: Final = 7
"""A contract that reads the clock is tried at this many times, which go through the days of the
week and the hours of the day. It may only ask whether it is the weekend, or after closing time."""
CONTROL_SEEDS: Final = (2, 3, 4, 5)
"""The hash seeds of the controls if this process has a random one, which can't be read. It takes
several, since two seeds may by chance order a small set alike."""

OCCASION: Final = "in a process with another hash seed and clock"
REMEDY: Final = (
    "Sort a set before a loop over it, and use no hash(), no randomness and no clock but self.now "
    "and self.today"
)


def start_stranger(executed: Determinism) -> None:
    """Lets the other process start while the run is simulated."""
    if is_repeating():
        return
    with borrow_processes(modules_of(executed.programs)) as processes, suppress(NotRepeated):
        processes.start(_strangers_seed())  # ``repeat_calls`` reports a failure.


def repeat_calls(executed: Determinism, origin: Origin) -> None:
    """Executes the blocks so far in another process. Raises ``Nondeterminism`` if a contract gives
    another result there, and ``NotRepeated`` if the test is impossible."""
    if is_repeating() or not executed.blocks:
        return
    with borrow_processes(modules_of(executed.programs)) as processes:
        comparison = _Comparison(executed, origin, processes)
        may_be_outdated = processes.has_served
        try:
            is_reproduced = comparison.is_reproduced()
        except Nondeterminism, NotRepeated:
            if not may_be_outdated:
                raise
            # A process that has served earlier runs may, for example, have read an environment
            # variable that has changed since. So only new ones can blame a contract.
            processes.close()
            is_reproduced = comparison.is_reproduced()
    if not is_reproduced:
        raise NotRepeated(ACTS_DIFFERENTLY)


def _strangers_seed() -> int:
    """A hash seed that this process doesn't have. It is otherwise constant, so that all runs of a
    scenario which pass have the same chain."""
    return 2 if hash_seed.fixed() == 1 else 1


class _Comparison:
    """The test of one chain."""

    def __init__(self, executed: Determinism, origin: Origin, processes: Processes) -> None:
        """Raises ``NotRepeated``."""
        self._executed: Final = executed
        self._processes: Final = processes
        answers = answers_of(executed.programs, executed.state())
        self._own: Final = Results([*executed.roots], answers)
        self._request: Final = Request(
            origin,
            code=pack(executed.programs),
            batches=[block.batch for block in executed.blocks],
            folder=Path.cwd(),
            import_path=[str(Path(folder).absolute()) for folder in sys.path],
        )

    def is_reproduced(self) -> bool:
        """Whether the stranger gets the run's results. False means that the controls agree with the
        stranger; if they don't, this raises ``Nondeterminism``. Also raises ``NotRepeated``."""
        for step in range(1, CLOCK_STEPS + 1):
            shifted = self._request._replace(clock_shift_s=step * CLOCK_STEP_S)
            results = self._processes.execute(_strangers_seed(), shifted)
            if not results.agrees_with(self._own):
                self._consult_controls(shifted, results)
                return False
            if not results.has_read_clock:
                break
        return True

    def _consult_controls(self, shifted: Request, strangers: Results) -> None:
        """Raises ``Nondeterminism`` if a control doesn't get the stranger's results either."""
        own_seed = hash_seed.fixed()
        for seed in CONTROL_SEEDS if own_seed is None else (own_seed,):
            controls = self._processes.execute(seed, self._request)
            pairs = enumerate(zip(strangers.blocks, controls.blocks, strict=False))
            differing = [index for index, (one, other) in pairs if one != other]
            if differing:
                culprit = self._differing_call(differing[0], shifted, seed)
            else:
                culprit = culprit_among(
                    self._executed.programs, strangers.answers, controls.answers
                )
            if culprit is not None:
                raise culprit.error(OCCASION, REMEDY)

    def _differing_call(self, index: int, shifted: Request, control_seed: int) -> Culprit | None:
        """The first call of the block at ``index`` on which stranger and control disagree."""

        def varies(beginning: Batch) -> bool:
            batches = [*shifted.batches[:index], beginning]
            one = self._processes.execute(_strangers_seed(), shifted._replace(batches=batches))
            other = self._processes.execute(control_seed, self._request._replace(batches=batches))
            return one.blocks != other.blocks

        block = self._executed.blocks[index]
        return culprit_in(block, self._executed.programs, varies, len(block.receipts))
