"""The ``coverage`` strategy: corpus, mutations and protocol states."""

from functools import cache
from pathlib import Path

import msgspec
import pytest

from chainsim.explore.generate.budget import Usage
from chainsim.explore.generate.faults.fault_changes import is_within_budget, mutated
from chainsim.explore.generate.model import BYZANTINE, FaultModel, model_of
from chainsim.explore.generate.strategies import guided
from chainsim.explore.generate.strategies.guided import Corpus
from chainsim.explore.mutants import Planted, planted
from chainsim.explore.sweep import runner
from chainsim.explore.sweep.journal import Journal, folder_of, job_digest
from chainsim.explore.sweep.outcome import Outcome, run_scenario
from chainsim.explore.sweep.pools import InProcessExecutor
from chainsim.explore.sweep.runner import Sweep, sweep
from chainsim.explore.sweep.states import ProtocolStates
from chainsim.explore.sweep.strategies import drawn
from chainsim.support.exit_codes import Interrupted
from chainsim.trace.recorder import Recorder
from chainsim.trace.records import NodeChanged, Reached, Record, TimerExpired
from scenarios.faults.byzantine import ByzantineFault
from scenarios.faults.membership import RemoveValidator
from scenarios.loader import load_text, resolved_toml
from scenarios.support.rng import Stream
from tests.cases import sized
from tests.unit.explore.support import COMMIT_BUG, Backwards, a_job, facts, quick_base, shipped_base

COVERAGE = "coverage"
CHUNK = sized(4, 8)
SEEDS = 3 * CHUNK


@pytest.fixture(autouse=True)
def _small_generations(monkeypatch: pytest.MonkeyPatch) -> None:
    """Use one small chunk per generation, to keep sweeps short."""
    monkeypatch.setattr(runner, "CHUNK", CHUNK)
    monkeypatch.setattr(guided, "GENERATION", CHUNK)


@cache
def whole() -> Sweep:
    """Three generations with a mutant."""
    return sweep(a_job(COVERAGE, mutant=COMMIT_BUG), 0, SEEDS, InProcessExecutor())


@pytest.mark.slow
def test_a_coverage_sweep_has_the_same_result_with_any_number_of_jobs(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(guided, "GENERATION", 2 * CHUNK)  # so that chunks come back out of order

    class Pairs(Backwards):
        """Reverses the two chunks of each generation."""

        WAITS = 2

    job = a_job(COVERAGE, mutant=COMMIT_BUG)
    last = 3 * CHUNK + 2
    one, several = sweep(job, 0, last, InProcessExecutor()), sweep(job, 0, last, Pairs(), jobs=2)
    assert facts(one) == facts(several)
    assert one.states == several.states > 0


@pytest.mark.slow
@pytest.mark.usefixtures("shared_seeds")
def test_a_resumed_coverage_sweep_equals_an_uninterrupted_one(tmp_path: Path) -> None:
    job = a_job(COVERAGE, mutant=COMMIT_BUG)
    uncut = whole()

    def enough(found: Sweep) -> None:
        if found.runs >= 2 * CHUNK:
            raise Interrupted

    journal = Journal(folder_of(tmp_path, job), job, resume=False)
    part = sweep(job, 0, SEEDS, InProcessExecutor(), journal=journal, tell=enough)
    journal.close()
    assert part.interrupted
    journal = Journal(folder_of(tmp_path, job), job, resume=True)
    rest = sweep(job, 0, SEEDS, InProcessExecutor(), journal=journal)
    journal.close()
    assert (facts(rest), rest.states) == (facts(uncut), uncut.states)
    assert rest.resumed == part.runs


def test_first_seed_changes_the_journal_digest_only_for_the_coverage_strategy() -> None:
    from msgspec.structs import replace

    job = a_job(COVERAGE)
    assert job_digest(job) != job_digest(replace(job, origin=CHUNK))
    plain = a_job("swarm")
    assert job_digest(plain) == job_digest(replace(plain, origin=CHUNK))


@pytest.mark.slow
@pytest.mark.usefixtures("shared_seeds")
def test_a_coverage_failure_stores_a_scenario_that_reproduces_it(monkeypatch) -> None:
    monkeypatch.setattr(Outcome, "key", property(lambda run: run.seed))  # a group for each failure
    groups = sweep(
        a_job(COVERAGE, mutant=COMMIT_BUG), 0, SEEDS, InProcessExecutor()
    ).findings.groups
    later = [group for group in groups if group.seed >= CHUNK]
    assert later, "a bug that is found again and again"
    for group in (groups[0], *later[:2]):
        with planted(Planted("tests.mutants", COMMIT_BUG)):
            again = run_scenario(load_text(group.scenario))
        assert again.found[0].check == group.check
        assert again.kinds == group.faults


@pytest.mark.slow
def test_a_full_corpus_evicts_the_scenario_with_the_fewest_new_states(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(guided, "KEPT", 2)
    varied = []
    monkeypatch.setattr(guided, "mutated", lambda _, *two: varied.append(two[:2]) or two[0])
    corpus = Corpus(quick_base(), FaultModel(), 0)
    for seed, states in enumerate([(1, 2), (1,), (3,), (4, 5, 6), *[()] * (CHUNK - 4)]):
        corpus.propose(seed)
        corpus.learn(seed, states)
    assert corpus.kept == 3
    assert not corpus.may_begin(2 * CHUNK)
    for seed in range(CHUNK, 2 * CHUNK):
        corpus.propose(seed)
    assert corpus.kept == 2
    assert 0 < len(varied) < CHUNK, "some seeds are drawn anew"
    assert {scenario.seed for pair in varied for scenario in pair} == {0, 3}
    assert all(first.seed == 3 or second.seed == 0 for first, second in varied), "novelty leads"


@pytest.mark.slow
def test_mutated_scenarios_load_and_keep_the_fault_budget() -> None:
    base = shipped_base()
    model = model_of(base)
    different = leaving = 0
    seeds = range(sized(15, 30))
    for seed in seeds:
        scenario = drawn(base, COVERAGE, model, seed)
        donor = drawn(base, COVERAGE, model, seed + 1000)
        changed = mutated(base, scenario, donor, model, Stream(seed, "test"))
        assert changed == mutated(base, scenario, donor, model, Stream(seed, "test"))
        assert is_within_budget(changed)
        assert changed.seed == scenario.seed
        assert load_text(resolved_toml(changed)) == changed
        different += changed.faults != scenario.faults
        leaving += any(isinstance(fault, RemoveValidator) for fault in changed.faults)
        for fault in changed.faults:
            if fault.kind == "crash" and not (fault.length_us() or fault.until):
                assert Usage(changed).keeps_progress, f"seed {seed}: {fault} leaves no quorum"
            elif fault.kind not in (BYZANTINE, "late-start"):
                assert fault.length_us() is not None or fault.until is not None or _ends(fault)
    assert different > 0.8 * len(seeds)
    assert leaving


@pytest.mark.slow
def test_mutating_a_scenario_varies_which_message_fields_a_byzantine_validator_falsifies() -> None:
    byzantine = ByzantineFault(node="v1", behaviour="wrong-field", changes=("commit.epoch=next",))
    scenario = msgspec.structs.replace(quick_base(), faults=(byzantine,))
    changed = [
        mutated(quick_base(), scenario, scenario, FaultModel(), Stream(s, "test"))
        for s in range(40)
    ]
    changes = {
        fault.changes
        for each in changed
        for fault in each.faults
        if isinstance(fault, ByzantineFault)
    }
    assert len(changes) > 3
    assert byzantine.changes in changes


def _ends(fault: object) -> bool:
    """Whether a fault is an instantaneous change of membership or of a balance."""
    return fault.kind in ("diverge", "add-validator", "remove-validator", "rotate-key")  # type: ignore[attr-defined]


# What a state is


def states_of(*records: Record) -> list[int]:
    recorder, states = Recorder(), ProtocolStates()
    states.listen(recorder)
    for record in records:
        recorder.record(record)
    return list(states.seen)


def reached(node: str, event: str, view: int = 0, sequence: int = 1) -> Reached:
    return Reached(5, node, event, view, sequence, b"d")


def test_protocol_states_ignore_node_names_and_sequence_numbers() -> None:
    assert states_of(reached("a", "prepared")) == states_of(reached("b", "prepared", 0, 77))
    both = reached("a", "prepared"), reached("b", "prepared")
    assert len(states_of(*both)) == len(states_of(*both, reached("c", "prepared"))) == 1


def test_protocol_states_distinguish_events_views_and_crashed_validators() -> None:
    base = (reached("a", "prepared"), reached("b", "prepared"))
    assert len(states_of(*base, reached("a", "committed"))) == 2
    assert len(states_of(*base, reached("a", "view-change-started", 1))) == 2
    assert len(states_of(*base, TimerExpired(5, "a", "request"))) == 2
    assert len(states_of(*base, TimerExpired(5, "a", "status"))) == 1
    assert len(states_of(*base, NodeChanged(5, "a", "down"))) == 2
    assert len(states_of(*base, NodeChanged(5, "client", "down"))) == 1


def test_a_protocol_state_has_the_same_hash_in_every_process() -> None:
    assert states_of(reached("a", "prepared")) == [GOLDEN]


GOLDEN = 1808372598582428947
