"""In some seeds of a default sweep, progress depends on a laggard's recovery and on resends."""

from functools import cache

import pytest
from msgspec.structs import replace

from chainsim.explore.generate.budget import Usage
from chainsim.explore.generate.model import cast_of, model_of
from chainsim.explore.generate.options import with_drawn_timeout_cap
from chainsim.explore.generate.strategies.bare_quorum import draw_bare_quorum
from chainsim.explore.sweep.outcome import run_scenario
from consensus.common.sources import Sources
from consensus.common.state_transfer import StateTransfer
from nodes.entry_client import EntryClient
from scenarios.loader import load, load_text, resolved_toml
from scenarios.schema import Scenario
from tests.cases import sized
from tests.unit.explore.support import shipped_draw


@cache
def runs(*settings: str, name: str = "explore-base") -> list[Scenario]:
    base = load(name, settings)
    drawn = (draw_bare_quorum(base, model_of(base), seed) for seed in range(60))
    return [scenario for scenario in drawn if scenario]


@pytest.mark.slow
def test_some_default_seeds_use_up_the_fault_budget_and_can_be_saved():
    base = load("explore-base")
    bare = []
    for seed in range(60):
        scenario = draw_bare_quorum(base, model_of(base), seed, offered_ppm=1)  # always draws
        if scenario == shipped_draw("swarm", seed):
            bare.append(scenario)
    assert 10 <= len(bare) <= 25
    for scenario in bare:
        usage = Usage(scenario)
        assert len(usage.faulty) == cast_of(scenario).f
        assert load_text(resolved_toml(scenario)) == scenario


@pytest.mark.parametrize(
    "setting",
    [
        "consensus.protocol=raft",
        'explore.kinds=["crash"]',
        'explore.behaviours=["silent"]',
        "explore.byzantine=0.0",
        "explore.steady_traffic=0.0",
        "expect.within=5s",
    ],
)
def test_a_base_that_rules_out_their_faults_or_load_gets_no_such_runs(setting):
    assert not runs(setting)


def test_a_base_without_assets_gets_no_such_runs():
    assert not runs("consensus.protocol=pbft", name="explore-protocol")


@pytest.mark.slow
def test_a_base_keeps_its_own_cap_and_entry_nodes():
    own = runs("consensus.max_view_timeout=9s", 'clients.via=["v1"]')
    assert {it.consensus.max_view_timeout for it in own} == {9_000_000}
    assert {it.clients.via for it in own} == {("v1",)}


@pytest.mark.parametrize("rule", ["early_round_change", "resend"])
@pytest.mark.parametrize("value", ["true", "false"])
def test_qbft_gets_a_cap_only_with_the_rules_that_bring_capped_rounds_together(rule, value):
    base = load("explore-base", ["consensus.protocol=qbft", f"consensus.qbft.{rule}={value}"])
    drawn = (with_drawn_timeout_cap(replace(base, seed=seed)) for seed in range(10))
    assert any(it.consensus.max_view_timeout for it in drawn) == (value == "true")


@pytest.mark.slow
@pytest.mark.parametrize("protocol", ["pbft", "qbft"])
def test_the_shipped_protocols_recover(protocol):
    for scenario in runs(f"consensus.protocol={protocol}")[: sized(1, 20)]:
        outcome = run_scenario(scenario)
        assert (outcome.found, outcome.undecided, outcome.unjudged) == ((), False, ())


@pytest.mark.slow
@pytest.mark.parametrize(
    ("owner", "name", "defect", "known_seed"),
    [
        (Sources, "expire", lambda _self: None, 7),
        (StateTransfer, "_later", property(lambda _self: None, lambda _self, _target: None), 7),
        (EntryClient, "entry_node", property(lambda self: self._nodes[0]), 2),
    ],
    ids=["silent source", "dropped state", "failed entry node"],
)
def test_a_node_that_never_moves_on_stalls_a_run(monkeypatch, owner, name, defect, known_seed):
    monkeypatch.setattr(owner, name, defect, raising=False)
    affected = [it for it in runs() if it.clients or owner is not EntryClient]
    affected.sort(key=lambda it: it.seed != known_seed)  # trying it first saves the search
    assert any(found.kind == "liveness" for it in affected for found in run_scenario(it).found)
