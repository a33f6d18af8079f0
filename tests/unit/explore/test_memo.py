"""Memoised block execution gives the same results as executing at every validator."""

from itertools import count
from pathlib import Path
from typing import Any

import pytest
from msgspec.structs import replace

from chainsim.explore.generate.model import FaultModel, model_of
from chainsim.explore.sweep.chunks import run_chunk
from chainsim.runs.build import Simulation, build
from chainsim.runs.folder_writing.recorded import run_recorded
from chainsim.trace.recorder import Recorder
from consensus.messages import Batch
from nodes.ledger.execution import Ledger
from nodes.ledger.memo import Execution, ExecutionMemo, Place
from nodes.merkle import root
from nodes.validator import Validator
from scenarios.loader import load_text
from scenarios.schema import Scenario
from tests.cases import sized
from tests.unit.explore.support import QUICK, a_job, run_seed, shipped_base

pytestmark = pytest.mark.slow

HOSTILE = '[[faults]]\nkind = "byzantine"\nnodes = ["v0"]\nbehaviour = "stale-replay"\n'


@pytest.mark.parametrize("strategy", sized(["swarm"], ["random", "swarm"]))
def test_memoised_and_plain_runs_have_equal_outcomes(strategy: str) -> None:
    for base, model, seeds in (
        (a_job().base, FaultModel(), range(sized(2, 10))),
        (shipped_base(), model_of(shipped_base()), range(sized(1, 3))),
    ):
        for seed in seeds:
            plain = run_seed(base, strategy, model, seed)
            assert plain == run_seed(base, strategy, model, seed, memoise=True), seed


class Counting(ExecutionMemo):
    """Counts memo hits and insertions."""

    def __init__(self) -> None:
        super().__init__()
        self.recalled = self.kept = 0

    def recall(self, place: Place, batch: Batch) -> Execution | None:
        found = super().recall(place, batch)
        self.recalled += found is not None
        return found

    def keep(self, place: Place, batch: Batch, execution: Execution) -> None:
        self.kept += 1
        super().keep(place, batch, execution)


def run(scenario: Scenario) -> tuple[Counting, int]:
    memo = Counting()
    result = Simulation(scenario, Recorder(), memo=memo).run()
    assert result.ok
    return memo, result.height


def test_memoised_execution_runs_each_block_once_until_a_validator_restarts() -> None:
    memo, height = run(load_text(QUICK))
    assert memo.kept == height > 3
    assert memo.recalled == 3 * height
    crash = '[[faults]]\nkind = "restart"\nat = "200ms"\nnodes = ["v1"]\n'
    memo, height = run(load_text(QUICK + crash))
    assert memo.kept + memo.recalled < 4 * height, "v1 executes for itself"


@pytest.mark.parametrize("is_own", [False, True], ids=["by execution", "by ledger"])
def test_a_recorded_run_fails_if_execution_depends_on_more_than_the_chain(
    is_own: bool, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """A receipt depends on a counter of the process, or on the queries that a ledger got."""
    execute, is_stale = Ledger._execution, Ledger.is_stale
    executions, queried = count(), set[Ledger]()

    def query(ledger: Ledger, party: str, number: int) -> bool:
        queried.add(ledger)
        return is_stale(ledger, party, number)

    def mutated(ledger: Ledger, *block: Any) -> Execution:
        execution = execute(ledger, *block)
        extra = ledger in queried if is_own else next(executions)
        receipts = tuple(replace(it, detail=str(extra)) for it in execution.outcome.receipts)
        hashed = root([receipt.digest for receipt in receipts])
        outcome = replace(execution.outcome, receipts=receipts, receipts_root=hashed)
        return replace(execution, outcome=outcome)

    monkeypatch.setattr(Ledger, "is_stale", query)
    monkeypatch.setattr(Ledger, "_execution", mutated)
    summary = run_recorded(load_text(QUICK), tmp_path, "off")
    verdicts = {check.name: check.ok for check in summary.checks}
    assert verdicts["agreement"], "the validators share one execution"
    assert not verdicts["replay-from-genesis"]


def test_ledger_that_installed_a_snapshot_does_not_use_memoised_results() -> None:
    genesis, memo = build(load_text(QUICK)).genesis, Counting()
    first, second = Ledger(genesis, memo), Ledger(genesis, memo)
    first.execute_block(1, 0, Batch(0, ()))
    second.install(1, 0, *first.trees)
    for ledger in (first, second):
        ledger.execute_block(2, 0, Batch(0, ()))
    assert (memo.kept, memo.recalled) == (2, 0)


def test_a_byzantine_validators_wrong_state_roots_never_enter_the_memo(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    ledgers: list[Ledger] = []
    made, whole = Validator.__init__, Ledger._execution

    def make(self: Validator, id_: str, *rest: Any, **options: Any) -> None:
        made(self, id_, *rest, **options)
        if id_ == "v0":
            ledgers.append(self.ledger)

    first: list[int] = []

    def wrong(self: Ledger, height: int, time_us: int, batch: Batch) -> Execution:
        execution = whole(self, height, time_us, batch)
        if self not in ledgers:
            return execution
        first.append(height)
        outcome = replace(execution.outcome, state_root=bytes(32))
        return replace(execution, outcome=outcome)

    monkeypatch.setattr(Validator, "__init__", make)
    monkeypatch.setattr(Ledger, "_execution", wrong)
    simulation = build(load_text(QUICK + HOSTILE), memoise=True)
    result = simulation.run()
    assert result.ok
    assert all(block.header.state_root != bytes(32) for block in result.chain)
    assert first, "it was the first to execute a block at least once"


def test_sweep_memoises_execution_with_and_without_a_mutant(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    asked: list[Place] = []
    monkeypatch.setattr(ExecutionMemo, "recall", lambda self, place, batch: asked.append(place))
    for job in (a_job(mutant=8), a_job()):
        asked.clear()
        run_chunk(job, 0, 1)
        assert asked
