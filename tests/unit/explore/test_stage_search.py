"""Schedules of stages, their abstract states, and their place in sweeps."""

from pathlib import Path

import pytest

from chainsim.explore.generate.budget import CantDraw, Usage
from chainsim.explore.generate.model import FaultModel, model_of
from chainsim.explore.generate.strategies.schedules import continued, schedule
from chainsim.explore.sweep import stage_search
from chainsim.explore.sweep.chunks import run_chunk
from chainsim.explore.sweep.job import Job
from chainsim.explore.sweep.outcome import run_scenario
from chainsim.explore.sweep.stage_search import AbstractStates, State
from scenarios.loader import load, load_text, resolved_toml
from scenarios.loading.cross_field_rules.rules import problems
from scenarios.schema import Scenario
from scenarios.support.rng import Stream
from tests.docs.pages import ROOT
from tests.mutants.published import BUGS
from tests.mutants.published_bugs import planted

pytestmark = pytest.mark.slow

FIGURE_8_SEED = 7
"""A seed of ``swarm`` whose search finds the bug. Look for another if the generator changes."""


def base(protocol: str, name: str = "explore-protocol") -> Scenario:
    return load(name, overrides=[f"consensus.protocol={protocol}"])


def states(scenario: Scenario) -> list[State]:
    collected = AbstractStates([validator.id for validator in scenario.validators])
    run_scenario(scenario, listen=collected.listen)
    return collected.reached


@pytest.mark.parametrize(
    ("protocol", "name"), [("raft", "explore-protocol"), ("qbft", "explore-base")]
)
def test_schedules_are_valid_and_within_the_fault_budget(protocol: str, name: str) -> None:
    own = base(protocol, name)
    for seed in range(8):
        scenario = schedule(own, model_of(own), seed)
        assert sum(fault.kind == "stage" for fault in scenario.faults) >= 3
        assert not problems(scenario)
        assert Usage(scenario).safety_margin >= 0
    assert load_text(resolved_toml(scenario)).faults == scenario.faults


def test_fault_model_without_crashes_gets_only_stages() -> None:
    model = FaultModel(kinds=("partition",))
    kinds = {it.kind for seed in range(8) for it in schedule(base("pbft"), model, seed).faults}
    assert kinds == {"stage"}


def test_stage_search_refuses_a_base_scenario_that_has_its_own_faults() -> None:
    with pytest.raises(CantDraw, match="own faults"):
        schedule(load("primary-crash"), FaultModel(), 1)


def test_abstract_states_of_the_raft_figure_8_scenario_count_elections_without_a_decision() -> None:
    first, second, *_ = states(load(str(ROOT / "docs/examples/figure-8.toml")))
    assert (first.elections, second.elections) == (0, 1)
    # The first leader alone has decided index 2, and it alone is still in the first term.
    assert [(term, decided) for term, _, decided in second.validators] == [(0, 1), (0, 1), (1, 0)]
    assert (first.risk, second.risk) == (2, 3)


def test_continued_schedule_repeats_the_kept_stages_and_then_differs() -> None:
    own = base("raft")
    parent = schedule(own, model_of(own), 2)
    child = continued(parent, 3, model_of(own), Stream(1, "test"))
    before, after = states(parent), states(child)
    assert before[:3] == after[:3]
    assert before[3:] != after[3:]


def test_search_continues_from_the_riskiest_of_the_rarest_states(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(stage_search, "RUNS", 2)
    own = base("raft")
    (first, _), (second, _) = stage_search.run_stage_schedules(own, model_of(own), 3, ())
    reached = states(first)
    rarest = min(reached, key=lambda it: (reached.count(it), -it.risk))
    kept = reached.index(rarest) + 1
    stages = [[it for it in each.faults if it.kind == "stage"] for each in (first, second)]
    assert stages[0][:kept] == stages[1][:kept]
    assert stages[0][kept : kept + 1] != stages[1][kept : kept + 1]


def test_default_sweep_finds_the_raft_figure_8_bug_and_saves_its_scenario(tmp_path: Path) -> None:
    own = base("raft")
    with planted(BUGS[0], tmp_path):
        chunk = run_chunk(Job(base=own, strategy="swarm", model=model_of(own)), FIGURE_8_SEED, 1)
        [failure] = chunk.outcomes
        assert (failure.worst.check, chunk.stage_runs > 0) == ("agreement", True)
        assert run_scenario(load_text(failure.scenario)).found == failure.found
    assert not run_scenario(load_text(failure.scenario)).found
