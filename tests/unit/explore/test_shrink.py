"""Shrinking yields a smaller, loadable scenario with the same failure."""

from unittest.mock import patch

import msgspec
import pytest

from chainsim.explore.generate.model import FaultModel, hostile_in
from chainsim.explore.mutants import Planted, planted
from chainsim.explore.shrink import shrinker
from chainsim.explore.shrink.budget import MAX_EVENTS, SETUP_EVENTS
from chainsim.explore.shrink.listing import remaining_lines, step_lines
from chainsim.explore.shrink.passes import PASSES, spelt_out, without_parts
from chainsim.explore.shrink.shrinker import shrink
from chainsim.explore.sweep.outcome import (
    BROKEN,
    Abandoned,
    Found,
    NothingFails,
    Outcome,
    run_scenario,
)
from chainsim.explore.sweep.strategies import STRATEGIES
from chainsim.simulation.status import Progress
from consensus.types import max_faulty
from scenarios.loader import load, load_text, resolved_toml
from scenarios.loading.cross_field_rules.rules import problems
from scenarios.schema import Scenario
from scenarios.workload.script import Script, Step
from tests.cases import sized
from tests.unit.explore.support import NETWORK_KINDS, quick_base, run_seed
from tests.unit.scenarios.bare_market import receipts_of

EMPTY = '\nname = "faults"\nduration = "1s"\nvalidators = 4\n'
MODEL = FaultModel(kinds=NETWORK_KINDS, sizes=(4, 5), min_faults=3, max_faults=5)
UNREACHED_LIMIT_S = 86_400
"""A time limit that lets shrinking finish on any machine."""


@pytest.mark.slow
def test_twins_and_pct_scenarios_shrink_to_valid_candidates() -> None:
    for strategy, n in (("twins", 5), ("pct", 5)):
        scenario = STRATEGIES[strategy].draw(quick_base(), FaultModel(sizes=(n,)), 4)
        offered = [each for name in PASSES for each in PASSES[name](scenario)]
        assert not [problem for each in offered for problem in problems(each)]
        assert any(len(each.validators) == n - 1 and each.faults for each in offered)
    twins = STRATEGIES["twins"].draw(quick_base(), FaultModel(), 4)
    fewer = list(PASSES["fewer views"](twins))
    assert {len(each.faults[0].groups) for each in fewer} >= {4, 6, 8, 10}  # type: ignore[attr-defined]
    pct = next(
        each
        for seed in range(40)
        for each in (STRATEGIES["pct"].draw(quick_base(), FaultModel(), seed),)
        if any(len(getattr(fault, "changes", ())) == 2 for fault in each.faults)
    )
    assert any(
        len(getattr(fault, "changes", (0, 0))) == 1
        for each in PASSES["fewer nodes"](pct)
        for fault in each.faults
    )


@pytest.mark.slow
def test_a_failure_shrinks_to_a_file_that_reproduces_it() -> None:
    with planted(Planted("tests.mutants", 2)):
        seeds = (20, *range(200))  # the first is known to fail, which saves the search
        seed = next(s for s in seeds if run_seed(quick_base(), "random", MODEL, s).found)
        drawn = STRATEGIES["random"].draw(quick_base(), MODEL, seed)
        with patch.object(shrinker, "OTHER_SEEDS", sized(0, shrinker.OTHER_SEEDS)):
            small = shrink(drawn, limit_s=UNREACHED_LIMIT_S)
        reloaded = load_text(resolved_toml(small.scenario))
        assert reloaded == small.scenario
        again = run_scenario(reloaded)
    assert small.complete
    assert again == small.outcome
    assert small.check in {found.check for found in again.found}
    assert small.size_after < small.size_before
    assert len(small.scenario.faults) <= 3
    assert not run_scenario(reloaded).found, "the code as it is passes it"


@pytest.mark.slow
def test_shrinking_preserves_the_violated_check() -> None:

    def fake(scenario: Scenario) -> Outcome:
        check = "agreement" if len(scenario.faults) >= 2 else "liveness"
        return _outcome(scenario, check)

    drawn = STRATEGIES["random"].draw(quick_base(), MODEL, 1)
    small = shrink(drawn, "agreement", run=fake)
    assert small.check == "agreement"
    assert len(small.scenario.faults) == 2
    assert not small.scenario.workload or small.size_after < small.size_before


@pytest.mark.slow
def test_shrinking_preserves_the_failure_category() -> None:

    def fake(scenario: Scenario) -> Outcome:
        category = "livelock" if len(scenario.faults) >= 2 else "no-quorum"
        return _outcome(scenario, "liveness", category)

    drawn = STRATEGIES["random"].draw(quick_base(), MODEL, 1)
    small = shrink(drawn, run=fake)
    assert (small.check, small.category, len(small.scenario.faults)) == ("liveness", "livelock", 2)


@pytest.mark.slow
def test_livelock_and_loss_of_quorum_are_different_failures() -> None:
    base = quick_base()
    gone = load_text('faults = [{ kind = "crash", nodes = ["v0", "v1"], at = "0s" }]' + EMPTY)
    text = '{ kind = "mangle", type = "new-view", drop = true, at = "0s" }'
    lost = load_text(f'faults = [{text}, {{ kind = "crash", node = "v0", at = "0s" }}]' + EMPTY)
    dead, livelock = (
        run_scenario(msgspec.structs.replace(base, faults=other.faults)) for other in (gone, lost)
    )
    assert (dead.failure().category, livelock.failure().category) == ("no-quorum", "livelock")
    assert not dead.fails_like(livelock.failure())


@pytest.mark.slow
def test_shrinking_preserves_the_location_of_an_exception() -> None:

    def fake(scenario: Scenario) -> Outcome:
        place = "ValueError in handle" if len(scenario.faults) >= 2 else "KeyError in start"
        return _outcome(scenario, BROKEN, place)

    drawn = STRATEGIES["random"].draw(quick_base(), MODEL, 1)
    small = shrink(drawn, run=fake)
    assert (small.category, len(small.scenario.faults)) == ("ValueError in handle", 2)


@pytest.mark.slow
def test_shrinking_switches_to_a_seed_that_needs_fewer_faults() -> None:
    drawn = STRATEGIES["random"].draw(quick_base(), MODEL, 1)

    def lucky(scenario: Scenario) -> Outcome:
        enough = 1 if scenario.seed == drawn.seed + 3 else 2
        return _outcome(scenario, "agreement" if len(scenario.faults) >= enough else "")

    small = shrink(drawn, run=lucky)
    assert small.complete
    assert (len(small.scenario.faults), small.scenario.seed) == (1, drawn.seed + 3)


@pytest.mark.slow
def test_shrinking_rejects_a_scenario_that_does_not_violate_the_check() -> None:
    with pytest.raises(NothingFails, match="violates nothing"):
        shrink(quick_base())
    with pytest.raises(NothingFails, match="violates liveness, not agreement"):
        shrink(quick_base(), "agreement", run=lambda s: _outcome(s, "liveness"))


@pytest.mark.slow
def test_shrinking_stops_at_the_same_scenario_however_slow_the_machine_is(monkeypatch) -> None:
    drawn = STRATEGIES["random"].draw(quick_base(), MODEL, 1)
    now_ns = [0]
    monkeypatch.setattr("chainsim.support.wall_clock.now_ns", lambda: now_ns[0])

    def shrunk(run_s: int, **limits: float) -> shrinker.Shrunk:
        def run(scenario: Scenario) -> Outcome:
            now_ns[0] += run_s * 10**9
            return msgspec.structs.replace(_outcome(scenario, "agreement"), events=MAX_EVENTS // 3)

        return shrink(drawn, run=run, **limits)

    fast, slow = shrunk(0), shrunk(3600)
    assert (fast.runs, fast.complete) == (slow.runs, slow.complete) == (4, False)
    assert fast.scenario == slow.scenario != drawn
    assert shrunk(3600, limit_s=5000).runs == 2


@pytest.mark.slow
def test_the_events_of_real_runs_count_against_the_budget() -> None:
    crash = '{kind="crash", nodes=["v0", "v1"], at="0s"}'
    work = 'workload=[{kind="requests", rate="5/s", start="0s", stop="1s"}]'
    scenario = load_text(EMPTY, "faults", [f"faults=[{crash}]", work])
    assert run_scenario(scenario).events > 2 * SETUP_EVENTS
    small = shrink(scenario, max_events=SETUP_EVENTS + 1)
    assert (small.runs, small.complete) == (2, False)


def test_shrinking_with_a_zero_time_limit_returns_the_scenario_unchanged_as_incomplete() -> None:
    drawn = STRATEGIES["random"].draw(quick_base(), MODEL, 1)
    small = shrink(drawn, run=lambda s: _outcome(s, "agreement"), limit_s=0.0)
    assert not small.complete
    assert small.scenario == drawn


@pytest.mark.slow
def test_shrinking_keeps_enough_validators_for_the_byzantine_ones() -> None:
    model = FaultModel(sizes=(7,), byzantine=1_000_000, kinds=("byzantine", "crash"))
    scenarios = [STRATEGIES["random"].draw(quick_base(), model, seed) for seed in range(30)]
    drawn = next(s for s in scenarios if len(hostile_in(s)) == 2)

    def needs_both(scenario: Scenario) -> Outcome:
        failing = len(hostile_in(scenario)) == 2
        return _outcome(scenario, "agreement" if failing else "")

    small = shrink(drawn, run=needs_both, limit_s=UNREACHED_LIMIT_S)
    assert len(hostile_in(small.scenario)) == 2 == max_faulty(len(small.scenario.validators))


@pytest.mark.slow
def test_expanding_transfers_into_a_script_keeps_the_digest() -> None:
    drawn = STRATEGIES["random"].draw(quick_base(), MODEL, 3)
    spelt = spelt_out(drawn)
    assert spelt != drawn
    assert run_scenario(spelt).digest == run_scenario(drawn).digest


@pytest.mark.slow
@pytest.mark.parametrize("name", sorted(PASSES))
def test_every_shrink_pass_yields_valid_scenarios(name: str) -> None:
    offered = 0
    for seed in range(3):
        strategy = "twins" if name == "fewer views" else "random"
        base = load("explore-protocol") if name == "default settings" else quick_base()
        if name in ("default rules", "plain requests"):
            base = load("explore-base", ["consensus.protocol=besu", 'clients.via=["v0"]'])
        model = FaultModel(sizes=(5,))
        if name == "fewer changed settings":
            base, model = load("explore-base"), FaultModel(sizes=(5,), configure=1_000_000)
        drawn = spelt_out(STRATEGIES[strategy].draw(base, model, seed))
        for candidate in PASSES[name](drawn):
            offered += candidate != drawn
            if name != "less time":  # which may cut off work: those aren't taken
                assert not problems(candidate), f"seed {seed}"
    assert offered


def test_shrink_candidates_remove_all_items_then_halves_then_single_items() -> None:
    assert list(without_parts("abcd")) == [
        (),
        ("c", "d"),
        ("a", "b"),
        ("b", "c", "d"),
        ("a", "c", "d"),
        ("a", "b", "d"),
        ("a", "b", "c"),
    ]
    assert list(without_parts(())) == []


def _outcome(scenario: Scenario, check: str, category: str = "") -> Outcome:
    return msgspec.structs.replace(
        Outcome(
            seed=scenario.seed,
            digest="",
            found=(),
            kinds=(),
            validators=len(scenario.validators),
            height=0,
            deliveries=0,
            coverage=(),
        ),
        found=(Found(check, "safety", "said so", category),) if check else (),
    )


@pytest.mark.slow
def test_market_failure_shrinks_to_the_few_steps_that_cause_it() -> None:
    def settles_a_trade(scenario: Scenario) -> Outcome:
        settled = any((r.type, r.code) == ("DVP_SETTLE", "OK") for r in receipts_of(scenario))
        return Outcome(seed=scenario.seed, found=(Found("trade", "money", ""),) if settled else ())

    base = load("explore-money", ['workload[0].features=["trades", "freezes"]'])
    seeds = (msgspec.structs.replace(base, seed=seed) for seed in range(20))
    drawn = next(scenario for scenario in seeds if settles_a_trade(scenario).found)
    one = {"less work": PASSES["less work"]}
    with patch.dict(PASSES, one, clear=True), patch.object(shrinker, "RESEEDED", ()):
        (script,) = shrink(drawn, run=settles_a_trade).scenario.workload
    kinds = [step.tx for step in script.steps]
    assert kinds[-3:] == ["DVP_PROPOSE", "DVP_ACCEPT", "DVP_SETTLE"]
    assert len(kinds) <= 6


def test_remaining_steps_are_listed_in_time_order_without_unset_fields() -> None:
    freeze = {"account": "a/cash", "party": "", "order": "court 7"}
    burn = {"account": "a/cash", "amount": "0.00 PKR"}
    steps = (
        Step(at=2_000_000, from_="sbp", tx="CASH_BURN", body=burn, cosigners=("a",)),
        Step(at=500_000, from_="pvara", tx="FREEZE", body=freeze),
    )
    scenario = msgspec.structs.replace(quick_base(), workload=(Script(steps=steps),))
    assert step_lines(scenario) == [
        "500ms  pvara  FREEZE     account=a/cash, order=court 7",
        "   2s  sbp+a  CASH_BURN  account=a/cash, amount=0.00 PKR",
    ]
    many = msgspec.structs.replace(scenario, workload=(Script(steps=steps * 11),))
    assert step_lines(many)[20:] == ["and 2 more"]


def test_remaining_faults_are_listed_without_their_defaults() -> None:
    crash = '{kind="crash", node="v1", at="100ms"}'
    partition = '{kind="partition", at="200ms", until="300ms", groups=[["v0"], ["v2", "v3"]]}'
    scenario = load_text(EMPTY, overrides=[f"faults=[{crash}, {partition}]"])
    assert remaining_lines(scenario) == [
        "Remaining faults:",
        '  crash      at="100ms", node="v1"',
        '  partition  at="200ms", until="300ms", groups=[["v0"], ["v2", "v3"]]',
    ]
    many = msgspec.structs.replace(scenario, faults=scenario.faults * 11)
    assert remaining_lines(many)[21:] == ["  and 2 more"]
    assert remaining_lines(load_text(EMPTY)) == []


@pytest.mark.parametrize(("flood", "step_ns", "complete"), [(10**6, 0, True), (1, 10**12, False)])
def test_candidate_that_never_ends_is_abandoned_at_a_flood_or_the_time_limit(
    monkeypatch, flood, step_ns, complete
):
    first, now_ns = quick_base(), [0]

    def run(scenario, *, progress, **_):
        if scenario != first:
            now_ns[0] += step_ns
            progress(Progress(0, 0, 0, flood))
            pytest.fail("the candidate went on")
        return Outcome(seed=1, found=(Found("agreement", "safety", "a fork"),))

    monkeypatch.setattr(shrinker, "run_scenario", run)
    monkeypatch.setattr(shrinker, "OTHER_SEEDS", 0)
    monkeypatch.setattr("chainsim.support.wall_clock.now_ns", lambda: now_ns[0])
    small = shrink(first, limit_s=60, max_events=float("inf"))
    assert (small.scenario, small.complete) == (first, complete)


@pytest.mark.slow
def test_abandoned_run_has_no_outcome():
    def progress(_so_far):
        raise Abandoned

    with pytest.raises(Abandoned):
        run_scenario(load("quick", ["workload[0].rate=400/s"]), progress=progress)


def test_broken_claim_is_reported_before_the_fork_that_follows():
    found = Found("agreement", "safety", "a fork"), Found("claims", "safety", "a lost vote")
    assert Outcome(seed=1, found=found).worst.check == "claims"
