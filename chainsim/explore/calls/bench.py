"""Executes moves on the real ledger without consensus, judges each block, and takes them back.

Each transaction is a block of its own. As time passes, the *routine* is executed too: what the
start's scenario plans for later, such as the openings of days, coupons and redemptions.

A block fails if a contract raises an exception, breaks an invariant or loses a hold. The audit of
money is left to the full run that confirms a find, since it judges the ledger and can't be undone.
"""

from bisect import bisect_right
from collections.abc import Mapping, Sequence
from contextlib import AbstractContextManager
from itertools import cycle
from pathlib import PurePath
from typing import Final, NamedTuple

from chainsim.checks.safety.contract_variables import Variables
from chainsim.checks.safety.lost_holds import HoldIndex
from chainsim.explore.calls.moves import Action, Move
from chainsim.explore.calls.requests import Requests
from chainsim.explore.calls.results import Failure, Played, Start
from chainsim.runs.bare_chain import BareChain
from chainsim.runs.users_code.users_errors import error_origin
from chainsim.support.guard import EndlessLoop, shared_guard
from consensus.errors import ReturnedValue
from consensus.messages import Batch, Request
from nodes.ledger.context import TxContext
from nodes.ledger.contracts.program import marked_methods
from nodes.ledger.execution import Ledger
from nodes.ledger.store.kinds import CONTRACT_ROW, SERIAL, Key
from nodes.ledger.values.codes import OK
from nodes.ledger.values.receipts import Receipt
from scenarios.market.genesis import cheap_keys, make_genesis
from scenarios.plan.contracts import load_programs
from scenarios.plan.submissions import submissions
from scenarios.user_code.users_code import users_code

LATENCY_US: Final = 26_000
"""The usual time from a step's ``at`` to the time of its block in a full run."""
ENDLESS_LOOP: Final = Failure("exception", "EndlessLoop")


class Failed(Exception):
    """A block has shown a contract's bug. The bench must be rewound before it is used again."""

    def __init__(self, failure: Failure) -> None:
        super().__init__(failure)
        self.failure: Final = failure


class Mark(NamedTuple):
    """A state to which a bench can return."""

    blocks: int
    time_us: int


class Bench:
    """A ledger at a start, with its contracts."""

    def __init__(self, start: Start) -> None:
        keys = cheap_keys(start.scenario)
        genesis = make_genesis(start.scenario, keys)
        self.start: Final = start
        self.ledger: Final = Ledger(genesis, has_roots=False)
        self.programs: Final = load_programs(genesis)
        self._variables: Final = Variables(program.kind for program in self.programs.values())
        """The contracts' global and class variables, which no later sequence may inherit."""
        self._chain: Final = BareChain(self.ledger, keys)
        self.requests: Final = Requests(self._chain)
        self.routine: Final = list(submissions(start.scenario, genesis, keys))
        self.routine_us: Final = [step.at_us for step in self.routine]
        self.time_us = -1
        """The present. The routine is done up to this time."""
        self.executed = 0
        """The number of blocks so far, including those that were taken back."""
        self.rows: dict[Key, str] = {}
        """The state's entries for the rows of all tables, with the last written at the end."""
        self._invariants: Final = [
            (program, method)
            for program in self.programs.values()
            for method in marked_methods(program.kind, "invariant")
        ]
        self._holds: Final = HoldIndex()
        self._undoing: Final[list[dict[Key, object]]] = []
        self.failure_at_start: Failure | None = None
        """The failure of the scenario's own steps, after which no move can be judged."""
        try:
            with self.guarded():
                self.wait_until(start.time_us)
        except Failed as failed:
            self.failure_at_start = failed.failure
        self._undoing.clear()
        self._variables.reset()
        self._first_rows: Final = dict(self.rows)

    def guarded(self) -> AbstractContextManager[None]:
        """A context in which blocks execute faster. It must end after an endless loop."""
        return shared_guard(lambda: self.executed)

    def state(self) -> TxContext:
        """A context for reading the present state."""
        return self.ledger.reader(self.time_us + LATENCY_US)

    def play(self, moves: Sequence[Move], delays_us: Sequence[int] = (0,)) -> Played:
        """Execute a sequence from the start up to its first failure, and take it back. The moves'
        blocks are late by the ``delays_us`` in turn."""
        if self.failure_at_start:
            return Played(self.failure_at_start, (), ())
        accepted: list[bool] = []
        numbers: list[tuple[int, ...]] = []
        failure = None
        with self.guarded():
            for move, at_us, delay_us in zip(
                moves, self.start.times_us(moves), cycle(delays_us), strict=False
            ):
                before = self._serial_numbers()
                try:
                    self.wait_until(at_us + delay_us)
                    is_accepted = self.execute(move.action).code == OK
                    if not is_accepted:  # An invariant may depend on the time.
                        self._ask_invariants()
                except Failed as failed:
                    failure, is_accepted = failed.failure, True
                accepted.append(is_accepted)
                numbers.append(_numbers_between(before, self._serial_numbers()))
                if failure:
                    break
        self.reset()
        return Played(failure, tuple(accepted), tuple(numbers))

    def wait_until(self, time_us: int) -> None:
        """Let time pass, and execute the routine. Raises ``Failed``."""
        if time_us <= self.time_us:
            return
        first = bisect_right(self.routine_us, self.time_us)
        for step in self.routine[first : bisect_right(self.routine_us, time_us)]:
            self.time_us = step.at_us
            self._execute(self._chain.request(step.party, 1, step.operation, step.cosigners))
        self.time_us = time_us

    def execute(self, action: Action) -> Receipt:
        """Execute an action at the present time. Raises ``Failed``."""
        return self._execute(self.requests.of(action))

    def mark(self) -> Mark:
        return Mark(len(self._undoing), self.time_us)

    def rewind(self, mark: Mark) -> None:
        """Take back all blocks since ``mark``."""
        oldest: dict[Key, object] = {}
        while len(self._undoing) > mark.blocks:
            oldest.update(self._undoing.pop())
        self._write(oldest)
        self.time_us = mark.time_us

    def reset(self) -> None:
        """Return to the start."""
        self.rewind(Mark(0, self.start.time_us))
        self._variables.reset()
        self.rows = dict(self._first_rows)  # Their order must not depend on earlier sequences.

    def _execute(self, request: Request) -> Receipt:
        self.executed += 1
        try:
            execution = self.ledger.try_block(Batch(self.time_us + LATENCY_US, (request,)))
        except Exception as error:  # The user's code may raise anything.
            raise Failed(self._failure_of(error)) from error
        receipt = execution.outcome.receipts[0]
        if receipt.code == OK or execution.changes:
            lost = self._holds.lost_by(execution.changes)
            self._undoing.append(self._write(execution.changes))
            self._ask_invariants()
            if lost:
                raise Failed(Failure("lost-hold", f"{lost[0].contract}.lost-hold"))
        return receipt

    def _write(self, changes: Mapping[Key, object]) -> dict[Key, object]:
        self._holds.apply(changes)
        for key, entry in changes.items():
            if key[0] == CONTRACT_ROW:
                self.rows.pop(key, None)
                if isinstance(entry, str):
                    self.rows[key] = entry
        return self.ledger.write(changes)

    def _ask_invariants(self) -> None:
        state = self.state()
        for program, method in self._invariants:
            try:
                is_true = program.holds(state, method)
            except Exception as error:  # The user's code may raise anything.
                raise Failed(self._failure_of(error)) from error
            if not is_true:
                raise Failed(Failure("invariant", f"{program.id}.{method}"))

    def _failure_of(self, error: Exception) -> Failure:
        """Name an exception by its type and its last line in a contract. An error that no contract
        has a part in is raised again."""
        if isinstance(error, EndlessLoop):  # It is interrupted at an arbitrary line.
            return ENDLESS_LOOP
        if isinstance(error, ReturnedValue):  # Its last line names the method.
            return Failure("exception", f"a wrong value {str(error).splitlines()[-1].strip()}")
        origin = error_origin(error, users_code(self.start.scenario))
        if origin is None:
            raise error
        place = f"{PurePath(origin.file).name}, line {origin.line}"
        return Failure("exception", f"{type(error).__name__} in {place}")

    def _serial_numbers(self) -> tuple[int, int]:
        """The numbers of the last hold and of the last debt."""
        return self.ledger.get(SERIAL, "holds") or 0, self.ledger.get(SERIAL, "debts") or 0


def _numbers_between(before: Sequence[int], after: Sequence[int]) -> tuple[int, ...]:
    numbers: list[int] = []
    for last, new_last in zip(before, after, strict=True):
        numbers += range(last + 1, new_last + 1)
    return tuple(numbers)
